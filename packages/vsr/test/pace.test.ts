import { sha256Hasher } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { requestBytes } from '../src/protocol/batch.ts';
import { chargePace } from '../src/requests/pace.ts';
import { alone, register, request } from './replica-alone.ts';

/**
 * Each client keeps one request of its size in flight for ten seconds. Returns how many of each client's were answered.
 */
function answered(bytesPerSecond: number, sizes: readonly number[], waitUsMax?: number): number[] {
  const node = alone();
  const { replica } = node;
  const clients = sizes.map((size, index) => {
    const [name, body] = [String(index + 1), new Uint8Array(size).fill(65)];
    return { name, session: register(node, name), body, checksum: sha256Hasher(body), sent: 0, done: 0 };
  });
  replica.intake.pace = { bytesPerSecond, waitUsMax, untilUs: replica.now, lightUntilUs: replica.now };
  for (const endUs = replica.now + 10_000_000; replica.now < endUs; node.later(10)) {
    const idle = clients.filter(({ sent, done }) => sent === done);
    for (const client of idle) client.sent++;
    const requests = idle.map(({ name, session, sent, body, checksum }) => ({
      ...request(name, session, sent, sent),
      body,
      checksum,
    }));
    if (requests.length > 0) node.send({ type: 'client-requests', requests });
    else if (replica.armed.has('rest')) node.send({ type: 'timer', timer: 'rest' });
    else throw new Error('requests wait without a timer');
    for (const reply of node.replies.splice(0))
      for (const client of clients) if (reply.type === 'outcome' && reply.session === client.session) client.done++;
  }
  return clients.map(({ done }) => done);
}

test.each([[[10_000]], [[10_000, 20_000, 5_000]], [[2_000, 2_000, 2_000]]])(
  'clients with requests of %j bytes reach the limit together, and no more',
  (sizes) => {
    const bytes = answered(100_000, sizes).reduce((sum, count, index) => sum + count * sizes[index], 0);
    expect(bytes / 1_000_000).toBeCloseTo(1, 1);
  },
);

test('small requests pass during the pauses of large ones, and do not starve them', () => {
  const [large, small] = answered(100_000, [50_000, 20]);
  expect(large).toBeGreaterThanOrEqual(17);
  expect(large).toBeLessThanOrEqual(21);
  expect(small).toBeGreaterThan(500);
});

test('a limit that is far too low for the requests still admits an op per second', () => {
  expect(answered(10, [10_000])[0]).toBeGreaterThanOrEqual(10);
});

test('the limit yields so that requests wait for no longer than allowed', () => {
  for (const count of answered(10, [10_000, 10_000], 400_000)) expect(count / 25).toBeCloseTo(1, 0.5);
});

test('an op that takes a quarter of the queue pauses for a quarter of the allowed wait', () => {
  const { replica } = alone();
  const taken = [{ body: new Uint8Array(1000) }];
  replica.intake.pace = { bytesPerSecond: 10, waitUsMax: 400_000, untilUs: replica.now, lightUntilUs: replica.now };
  replica.intake.queuedBytes = 3 * requestBytes(taken[0]);
  chargePace(replica, taken, taken);
  expect(replica.intake.pace.untilUs - replica.now).toBe(100_000);
});
