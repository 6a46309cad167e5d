import { sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { byteMachine } from './byte-machine.ts';
import { alone, register, request } from './replica-alone.ts';

test.each([
  [100, 20],
  [140_000, 16],
])('of 20 applied prepares of %i bytes, %i stay in memory', (bodyBytes, kept) => {
  const node = alone({ ...byteMachine, apply: (state) => ({ state, reply: new Uint8Array(0), effects: [] }) });
  const session = register(node, 'a');
  const body = new Uint8Array(bodyBytes);
  const checksum = sha256Hasher(body);
  for (let number = 1; number <= 20; number++) {
    node.send({ type: 'client-requests', requests: [{ ...request('a', session, number), body, checksum }] });
  }
  const bodies = [...node.replica.wal.bodies.values()];
  expect(bodies.filter(({ header }) => header.bodyLengthBytes > bodyBytes)).toHaveLength(kept);
});
