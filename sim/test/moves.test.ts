import { expect, test } from 'vitest';
import { Timeline } from '../src/checkers/timeline.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { formatSchedule, optionsOf, parseRunSchedule, pinned, runSeed, scheduleOf, sizeOf } from '../src/index.ts';

const run = (seed: number, faults) => runSeed(seed, { moves: true, nodes: 3, seconds: 2, faults }, platformHasher);

test.each([
  [1, ['crash', 'skew']],
  [2, ['partition', 'client-crash']],
])(
  'seed %i moves tenants there and back under %j',
  (seed, faults) => {
    const { failure, stats } = run(seed, faults);
    expect(failure).toBeNull();
    expect(stats.moves.moved).toBeGreaterThanOrEqual(2);
  },
  120_000,
);

test('a schedule file replays a run with moves', () => {
  const result = run(3, ['kill']);
  const [size, { traceHash }] = [sizeOf(result), result];
  const failure = { kind: 'moves', message: '' };
  const text = formatSchedule(
    scheduleOf({ candidate: pinned(result), failure, traceHash, size, original: { result, size } }),
  );
  expect(runSeed(3, optionsOf(parseRunSchedule(text).value), platformHasher)).toMatchObject({
    failure: null,
    traceHash,
  });
}, 120_000);

test('a value of a timeline holds across a jump, but not beyond the end', () => {
  const timeline = new Timeline('none');
  for (const position of [1, 2, 50, 90]) timeline.add(position, `at ${position}`);
  expect([0, 1, 49, 50, 89, 91].map((position) => timeline.at(position))).toEqual([
    'none',
    'at 1',
    'at 2',
    'at 50',
    'at 50',
    undefined,
  ]);
});
