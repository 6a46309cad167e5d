import { parseScrubPosition, type ScrubPosition, type ScrubStep } from '@kimberlite/log';
import { expect, it } from 'vitest';
import { present } from './harness.ts';
import { PackBench, range, tree } from './pack-harness.ts';

function filled(): PackBench {
  const p = new PackBench();
  for (const count of [8, 16, 24]) p.checkpoint(tree(range(count), 1_000));
  return p;
}

const step = (p: PackBench): ScrubStep => p.b.clockwork.await((done) => p.log.scrub(p.kept, done));

/** The steps until the pass ends, from a restart at `position`. */
function resumed(p: PackBench, position: ScrubPosition | null): ScrubStep[] {
  p.restart();
  if (position !== null) p.log.resumeScrub(present(parseScrubPosition(JSON.parse(JSON.stringify(position)))));
  const steps = [step(p)];
  while (!present(steps.at(-1)).passEnded) steps.push(step(p));
  return steps;
}

it('a pass continues after a restart at any step, and repeats at most part of a log file', () => {
  const p = filled();
  const pass = resumed(p, null).map(({ position }) => position);
  expect(new Set(pass.map((position) => position?.at))).toEqual(new Set(['checkpoint', 'packs', 'segment', 'headers']));
  for (const position of pass.slice(0, -1)) {
    const rest = resumed(p, position).map((each) => each.position);
    const first = pass.findIndex((each) => JSON.stringify(each) === JSON.stringify(position));
    expect(rest).toEqual(pass.slice(-rest.length));
    expect(rest.length).toBeGreaterThanOrEqual(pass.length - 1 - pass.indexOf(position));
    expect(rest.length).toBeLessThanOrEqual(pass.length - first);
  }
});

it('a resumed pass leaves out the packs that were written after it began', () => {
  const p = filled();
  const { position } = present(resumed(p, null).findLast((each) => each.position?.at === 'packs'));
  p.checkpoint(tree(range(32), 1_000));
  expect(resumed(p, position).filter((each) => each.position?.at === 'packs')).toEqual([]);
});

it.each(['checkpoint', 'packs', 'segment', 'headers'] as const)('any position among the %s is harmless', (at) => {
  const p = filled();
  for (const number of [0, 1, 3, 2 ** 40]) {
    const steps = resumed(p, { at, file: number, piece: number, lastPack: number });
    expect(steps.flatMap(({ found }) => found)).toEqual([]);
  }
  expect(p.verify().problems).toEqual([]);
});

it.each([
  null,
  'packs',
  {},
  { at: 'packs', file: -1, piece: 0, lastPack: 0 },
  { at: 'x', file: 1, piece: 0, lastPack: 0 },
])('%j is no position', (value) => expect(parseScrubPosition(value)).toBeNull());
