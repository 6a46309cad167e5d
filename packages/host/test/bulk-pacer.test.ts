import { expect, test } from 'vitest';
import { type Commands, Hosts } from './hosts.ts';

const mebibyte = 1_048_576;
const table = { tenantId: 1, table: 't' };
const rows = (from: number, length: number) => Array.from({ length }, (_, i) => ({ id: from + i }));
const insertMany = (from: number, length = 2_000) =>
  ({ type: 'InsertMany', ...table, rows: rows(from, length) }) as const;
const deleteAll = { type: 'DeleteWhere', ...table, where: { id: { gte: 0 } } } as const;

/**
 * Hosts with a budget of 100 MiB, which allows 160 MiB of buffers beside their 21 MiB of heap. The test sets the
 * buffers in MiB.
 */
function start(versionMax = 3) {
  const buffers = { live: 110, garbage: 0, collections: 0, isCollectorStuck: false };
  const hosts = new Hosts({
    versionMax,
    heap: (_, later) => ({
      limitBytes: 1024 * mebibyte,
      usedBytes: () => 21 * mebibyte,
      bufferBytes: () => (buffers.live + buffers.garbage) * mebibyte,
      collect: (done) => {
        buffers.collections += 1;
        if (buffers.isCollectorStuck) return;
        later(() => {
          buffers.garbage = 0;
          done(0);
        });
      },
    }),
  });
  const results = (ms?: number) =>
    hosts.replies(ms).map((reply) => (reply.type === 'refused' ? reply.refusal.reason : reply.type));
  /** Sends a new request, and returns a function that repeats it. Both give the reply's kind. */
  const request = (commands: Commands) => {
    const number = hosts.send(commands);
    const repeat = (ms?: number) => {
      hosts.send(commands, number);
      return results(ms)[0];
    };
    return { first: results()[0], repeat };
  };
  request([
    { type: 'SetBudget', budgetBytes: 100 * mebibyte },
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', v: 'text?' }, primaryKey: ['id'] },
  ]);
  expect(request([insertMany(0)]).first).toBe('outcome');
  return { hosts, buffers, request };
}

test.each([
  ['InsertMany', insertMany(2_000)],
  ['DeleteWhere', deleteAll],
  ['a transaction with DeleteWhere', { type: 'Transaction', tenantId: 1, commands: [deleteAll] }],
] as const)('%s waits for a collection when garbage takes the buffers above their limit', (_, command) => {
  const { buffers, request } = start();
  buffers.garbage = 51;
  const { first, repeat } = request([command]);
  expect([first, repeat(), buffers.collections]).toEqual(['overloaded', 'outcome', 1]);
});

test.each([
  [15, 0],
  [50, 1],
])('a bulk write within the limit never waits; %i MiB of garbage start %i collections', (garbage, collections) => {
  const { buffers, request } = start();
  buffers.garbage = garbage;
  expect([request([deleteAll]).first, buffers.collections]).toEqual(['outcome', collections]);
});

test('single-row writes and small bulk writes never wait', () => {
  const { buffers, request } = start();
  buffers.garbage = 500;
  const inserts = rows(2_000, 100).map(
    ({ id }) => ({ type: 'Insert', ...table, row: { id, v: 'x'.repeat(5_000) } }) as const,
  );
  const requests = [inserts, [insertMany(4_000, 10)], [{ ...deleteAll, limit: 1 }]];
  expect(requests.map((commands) => request(commands).first)).toEqual(['outcome', 'outcome', 'outcome']);
  expect(buffers.collections).toBe(0);
});

test('live buffers above the limit cause another collection only after they have grown', () => {
  const { buffers, request } = start();
  buffers.live = 300;
  expect(request([insertMany(2_000)]).repeat()).toBe('outcome');
  buffers.garbage = 15;
  expect([request([insertMany(4_000)]).first, buffers.collections]).toEqual(['outcome', 1]);
  buffers.garbage = 16;
  expect([request([insertMany(6_000)]).first, buffers.collections]).toEqual(['overloaded', 2]);
});

test('a bulk write waits until the checkpoint that holds the buffers has ended and they are collected', () => {
  const { hosts, buffers, request } = start();
  hosts.hungDisk = hosts.primary;
  expect(request([{ type: 'Checkpoint' }]).first).toBe('outcome');
  buffers.live = 250;
  const { first, repeat } = request([deleteAll]);
  expect([first, repeat(), repeat(), buffers.collections]).toEqual(['overloaded', 'overloaded', 'overloaded', 1]);
  hosts.hungDisk = undefined;
  hosts.run(200);
  Object.assign(buffers, { live: 110, garbage: 100 });
  expect([repeat(), repeat(), buffers.collections]).toEqual(['overloaded', 'outcome', 2]);
});

test('a bulk write waits for at most three seconds', () => {
  const { buffers, request } = start();
  Object.assign(buffers, { garbage: 100, isCollectorStuck: true });
  const { first, repeat } = request([deleteAll]);
  expect([first, repeat(2_800), repeat(200), repeat()]).toEqual(['overloaded', 'overloaded', 'overloaded', 'outcome']);
});

test('a repeated bulk write that was applied gets its outcome', () => {
  const { buffers, request } = start();
  const { repeat } = request([insertMany(2_000)]);
  buffers.garbage = 100;
  expect(repeat()).toBe('outcome');
});

test('a paged state is not paced', () => {
  const { buffers, request } = start(4);
  buffers.garbage = 500;
  expect(request([insertMany(2_000)]).first).toBe('outcome');
  expect(buffers.collections).toBe(0);
});
