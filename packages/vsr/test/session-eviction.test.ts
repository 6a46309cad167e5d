import { asVisitorClient, clientId, sessionsMax } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { ContentDecoder, encodeContent } from '../src/checkpoint/content.ts';
import { largeSessionTable, sessionsToEvict } from '../src/sessions/eviction.ts';
import { keepOutcome } from '../src/sessions/table.ts';
import { alone, register, request } from './replica-alone.ts';

const idOf = (i: number) => clientId((i + 1).toString(16).padStart(32, '0'));
const registration = (i: number) => ({ ...request('a', 0, 0), client: idOf(i) });

function registerMany(node: ReturnType<typeof alone>, count: number): void {
  for (let from = 0; from < count; from += 1000) {
    const requests = Array.from({ length: Math.min(1000, count - from) }, (_, i) => registration(from + i));
    node.send({ type: 'client-requests', requests });
  }
}

test.each([
  [1, 1500, sessionsMax],
  [2, 20_000, 20_000],
  [3, 20_000, 20_000],
])('in version %i, %i registrations leave %i sessions, also in a checkpoint', (inForce, count, kept) => {
  const node = alone(undefined, undefined, { oldest: 1, newest: inForce });
  if (inForce > 1) node.send({ type: 'timer', timer: 'heartbeat' });
  expect(node.replica.versions.inForce).toBe(inForce);
  registerMany(node, count);
  const { state, machine } = node.replica;
  const { sessions } = node.replica.clientTable;
  const content = { sessions, state, inForce, schedule: { op: 0, bytes: 0 }, living: [], membership: null };
  const decoder = new ContentDecoder(machine);
  for (const piece of encodeContent(content, machine)) expect(decoder.push(piece).ok).toBe(true);
  const read = decoder.finish();
  expect(read.ok && read.value.sessions.size).toBe(kept);
});

test('a request whose session is evicted after admission is refused, so that the client can retry it', () => {
  const node = alone();
  const session = register(node, 'a');
  registerMany(node, sessionsMax - 1);
  node.send({ type: 'client-requests', requests: [registration(sessionsMax), request('a', session, 1)] });
  expect(node.replies.slice(-2)).toMatchObject([
    { type: 'refused', session, number: 1 },
    { type: 'evicted', session },
  ]);
});

const limits = { kept: 4, idleOps: 10, max: 8, batch: 2 };

test.each([
  ['nothing from a small table', [1, 2], []],
  ['a batch of the oldest idle sessions', [3, 1, 99, 1], [1, 3]],
  ['no active session below the maximum', [95, 96, 1, 97, 98, 99], [2]],
  ['enough idle sessions to shrink again', [1, 2, 3, 4, 5, 6, 7, 8], [0, 1, 2, 3, 4, 5]],
  ['active sessions at the maximum, by id among equals', [99, 95, 95, 95, 99, 99, 99, 99], [1, 2]],
])('a registration evicts %s, whatever the order of the table', (_, lastOps, evicted) => {
  const entries = lastOps.map((lastOp, i) => [idOf(i), { lastOp }] as const);
  for (const ordered of [entries, [...entries].reverse()]) {
    expect(sessionsToEvict(new Map(ordered), 100, limits)).toEqual(evicted.map(idOf));
  }
});

test('the large table serves the highest clientsMax, and its limits fall on batches', () => {
  const { kept, max, batch } = largeSessionTable;
  expect(max - batch).toBeGreaterThanOrEqual(65_536);
  expect([kept % batch, max % batch]).toEqual([0, 0]);
});

const visitorOf = (i) => asVisitorClient(`${i}f`.padEnd(32, '0'));

test.each([
  ['idle', 3, 0],
  ['active', 6, Infinity],
])('a stream of visitors evicts no %s session of a user', (_, users, lastOp) => {
  const survivors = (knowsVisitors) => {
    const sessions = new Map(Array.from({ length: users }, (_, i) => [idOf(i), { lastOp: Math.min(lastOp, 95) }]));
    for (let i = 0; i < 100; i++) {
      for (const client of sessionsToEvict(sessions, 100, limits, knowsVisitors)) sessions.delete(client);
      expect(sessions.set(visitorOf(i), { lastOp: 100 }).size).toBeLessThanOrEqual(limits.max);
    }
    return [...sessions.values()].filter((entry) => entry.lastOp < 100).length;
  };
  expect([survivors(true), survivors(false)]).toEqual([users, 0]);
});

test.each([
  [3, false],
  [4, true],
])("in version %i, a user's larger outcomes outlast those of visitors: %s", (inForce, isKept) => {
  const replica = { versions: { inForce }, clientTable: { sessions: new Map(), outcomeBytes: 0 }, mark: () => {} };
  const store = (client, length) => {
    const entry = { outcomes: new Map(), outcomeBytes: 0, executed: 0 };
    replica.clientTable.sessions.set(client, entry);
    keepOutcome(replica, entry, 1, { body: { length } });
  };
  store(idOf(0), 2_000_000);
  for (let i = 0; i < 300; i++) store(visitorOf(i), 1_000_000);
  expect(replica.clientTable.sessions.has(idOf(0))).toBe(isKept);
});
