import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { handshakesPerIteration, handshakeTurns } from '../src/security/node-tls.ts';

test("a burst of handshakes takes several iterations, and another address's passes it", async () => {
  const started = [];
  const takeTurn = handshakeTurns(({ remoteAddress }) => started.push(remoteAddress));
  for (let i = 0; i < 100; i++) takeTurn({ remoteAddress: 'flood', destroyed: i === 99 });
  takeTurn({ remoteAddress: 'user' });
  expect(started).toHaveLength(handshakesPerIteration);
  await nextIteration();
  expect(started).toHaveLength(2 * handshakesPerIteration);
  expect(started).toContain('user');
  await expect.poll(() => started.length).toBe(100);
});
