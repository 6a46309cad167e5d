import { expect, it } from 'vitest';
import { PackBench, range, tree, unreadable } from './pack-harness.ts';

const [first, second, third] = [tree(range(8)), tree(range(8, 100)), tree(range(8, 200))];

it('keeps a pinned root after its checkpoint, but not through an erasure', () => {
  const p = new PackBench();
  p.checkpoint(first);
  p.log.pinRoots([first.root]);
  for (const state of [second, third]) p.checkpoint(state);
  expect([unreadable(p.log.segments, first), p.placesOf(second.root)]).toEqual([[], []]);
  expect([p.erase(), p.placesOf(first.root)]).toEqual([true, []]);
});

it('frees a dropped state once its pin ends, although nothing more is written', () => {
  const p = new PackBench();
  const large = tree(range(2_000, 1_000), 2_000);
  p.checkpoint(large);
  p.log.pinRoots([large.root]);
  p.checkpoint(first);
  p.log.pinRoots([]);
  p.b.clockwork.run();
  expect(p.placesOf(large.root)).toEqual([]);
});

it('keeps reclaiming while an unknown root is pinned', () => {
  const p = new PackBench();
  p.log.pinRoots([third.root]);
  for (const state of [first, second]) p.checkpoint(state);
  expect(p.placesOf(first.root)).toEqual([]);
});
