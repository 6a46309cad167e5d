import { pipelineMax } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { chain, doViewChange, replicaOfThree } from './replica-of-three.ts';

// Row 5 of Table B: a new primary that would not serve for long leaves the view to the next.

const suffix = chain(0, 60).slice(-1 - pipelineMax);

/**
 * Replica 1, with an empty log, is to be the primary of each of these views; replica 2 has all of it and that
 * checkpoint.
 */
function chosenFor(views: readonly number[], checkpoint: number) {
  const node = replicaOfThree({ self: 1 });
  node.start();
  for (const view of views) {
    node.hear(doViewChange(2, view, 0, suffix, 52, checkpoint));
    node.flushed();
    node.flushed();
  }
  return node.replica;
}

test('a new primary forfeits the view if its peers may have trimmed its next op', () => {
  expect(chosenFor([1], 0)).toMatchObject({ view: 1, logView: 1 });
  expect(chosenFor([1], 48)).toMatchObject({ view: 2, logView: 0 });
});

test('a new primary keeps the view once every replica has had a chance to lead', () => {
  expect(chosenFor([1, 4, 7], 48)).toMatchObject({ view: 7, logView: 7 });
});
