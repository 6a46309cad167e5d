import { expect, test } from 'vitest';
import type { Message } from '../src/index.ts';
import { chain, ofType, replicaOfThree, slot, startView, vote } from './replica-of-three.ts';

const log = chain(1, 3);

/** A backup of view 1 that finds ops 1 and 2 at boot, and cannot tell whether it acknowledged op 3. */
function unsureBackup() {
  const slots = log.slice(0, 2).map((prepare) => slot(prepare, 'durable'));
  const node = replicaOfThree({ self: 0, durable: { view: 1 }, slots, undecided: [3] });
  node.start();
  return node;
}

const startViewUpTo = (head: number, nonce: string) => ({ ...startView(1, log.slice(0, head), 1), nonce }) as Message;

test.each([
  { name: 'was broadcast when the view began', head: 2, nonce: '' },
  { name: 'answers an earlier boot', head: 2, nonce: 'earlier' },
  { name: 'answers this boot but ends below an op found on disk', head: 1, nonce: null },
])('a replica unsure of its head ignores a start_view that $name', ({ head, nonce }) => {
  const node = unsureBackup();
  node.hear(startViewUpTo(head, nonce ?? node.replica.nonce));
  const effects = [...node.flushed(), ...node.hear(vote(2, 2)), ...node.flushed()];
  expect(ofType(effects, 'do-view-change')).toEqual([]);
  expect(node.replica).toMatchObject({ status: 'recovering-head', view: 1 });
});

test('a replica unsure of its head takes it from the answer to this boot', () => {
  const node = unsureBackup();
  node.hear(startViewUpTo(3, node.replica.nonce));
  node.flushed();
  expect(node.replica).toMatchObject({ status: 'normal', view: 1, head: 3 });
});
