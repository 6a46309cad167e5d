import { expect, test } from 'vitest';
import type { Plants } from '../src/options.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { watchesTwice, watchesWithGap, watchesWithoutChanges } from './plants.ts';

// Clients watch all changes while the replicas that serve them crash, are cut off and return.

const faults = ['crash', 'partition', 'pause'] as const;
const run = (seed: number, plants?: Plants) =>
  runSeed(
    seed,
    { nodes: 3, seconds: 4, faults, watchers: 3, ...(plants === undefined ? {} : { plants }) },
    platformHasher,
  );

test.each([1, 2, 3])('every watcher receives every change once, in order (seed %i)', (seed) => {
  expect(run(seed).failure).toBeNull();
});

test.each([
  ['misses a change on coming back', watchesWithGap],
  ['is told of one again on coming back', watchesTwice],
  ['is told how far the log has come without its changes', watchesWithoutChanges],
])('the checker notices when a watcher %s', (_, plants) => {
  // A watcher that resumes one position off shows it only if that position holds a change of its feed, which is so in
  // under half of the runs. The search stops at the first.
  const seeds = Array.from({ length: 20 }, (_, i) => 4 + i);
  expect(seeds.some((seed) => run(seed, plants).failure?.kind === 'watch')).toBe(true);
});
