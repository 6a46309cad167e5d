import { requestBodyBytesMax } from '@kimberlite/base';
import { encodeCommand, encodeCompactCommand } from '@kimberlite/wire';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';
import { Bench } from './scripted-server.ts';

/** A session that has made enough calls to want the compact form. */
function busySession(protocolVersion: number) {
  const bench = new Bench();
  bench.protocolVersion = protocolVersion;
  const connection = bench.open();
  const work = (): void => {
    for (let i = 0; i < 8; i++) bench.command('work');
    bench.flush();
    bench.accept(bench.take());
  };
  work();
  return { bench, connection, work };
}

test('a session accepts compact calls only once version 2 is in force, not when it is negotiated', () => {
  const { bench, connection, work } = busySession(2);
  expect(bench.asked).toEqual([connection]);
  bench.deliverStatus(connection, 1);
  work();
  expect([bench.session.acceptsCompact(), bench.asked.length]).toEqual([false, 1]);
  bench.tick(1_000);
  bench.deliverStatus(connection, 2);
  expect([bench.session.acceptsCompact(), bench.asked.length]).toEqual([true, 2]);
  bench.tick(5_000);
  work();
  expect(bench.asked).toHaveLength(2);
});

test('a session does not ask a version 1 node for the version in force', () => {
  expect(busySession(1).bench.asked).toEqual([]);
});

test('a session disconnects from a node that cannot read its compact calls', () => {
  const { bench, connection } = busySession(2);
  bench.deliverStatus(connection, 2);
  bench.cut('ws://0');
  bench.protocolVersion = 1;
  bench.welcome('ws://1');
  expect(bench.isLinked('ws://1')).toBe(false);
});

test('a compact command does not push a batch over the size limit', () => {
  const { bench } = busySession(2);
  const small = encodeCompactCommand({ type: 'Delete', tenantId: 1, table: 't', key: { id: 1 } }) ?? new Uint8Array(0);
  const sized = (bytes: number) =>
    encodeCommand({ type: 'Insert', tenantId: 1, table: 't', row: { b: new Uint8Array(bytes) } });
  const overhead = sized(100_000).length - 100_000;
  bench.input({ type: 'command', call: 100, packed: small });
  bench.input({ type: 'command', call: 101, packed: sized(requestBodyBytesMax - 3 - small.length - overhead) });
  bench.flush();
  expect(bench.requests).toHaveLength(2);
});

/** The results and errors of typical calls against a node of this version. */
async function exercise(version: number) {
  const server = await OneNodeServer.start(await freePort());
  onTestFinished(() => server.stop());
  server.version = version;
  await using db = await connect({ endpoints: [server.endpoint], ints: 'bigint' });
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  const columns = { id: 'int', part: 'text', data: 'bytes?', notes: 'json?' } as const;
  await db.tenant(1).createTable('t', { columns, primaryKey: ['id', 'part'] });
  const table = db.tenant(1).table('t');
  const key = { id: 1, part: 'a' };
  for (let i = 0; i < 10; i++) await table.get(key);
  if (version > 2) await vi.waitFor(() => expect(server.compactCalls).toBeGreaterThan(0), 30_000);
  const data = Uint8Array.of(1, 2);
  const calls = [
    () => table.insert({ ...key, data }, { idempotencyKey: 'k', ttlMs: 60_000 }),
    () => table.insert({ ...key, data }, { idempotencyKey: 'k', ttlMs: 60_000 }),
    () => table.insert(key),
    () => table.upsert({ id: 1, part: 'b', notes: { b: 1, a: [2] } }, { ifVersion: 0 }),
    () => table.update(key, { notes: 'seen' }),
    () => table.get(key),
    () => table.get(key, { select: ['$version', 'notes', '$expiresAt'] }),
    () => table.get({ id: 1 }),
    () => table.get({ id: 'one', part: 'a' }),
    () => table.get(key, { select: [] }),
    () => table.upsert({ id: Number.NaN, part: 'a' }),
    () => table.delete(key, { ifVersion: 1 }),
    () => table.delete(key),
    () => table.get(key),
  ];
  const results: unknown[] = [];
  for (const call of calls) results.push(await call().catch((error: Error) => ({ ...error, message: error.message })));
  return { results, compactCalls: server.compactCalls };
}

test('calls give the same results and errors in every form', async () => {
  const [plain, ...shaped] = [await exercise(2), await exercise(3), await exercise(4)];
  expect(plain.compactCalls).toBe(0);
  for (const { results, compactCalls } of shaped) {
    expect(results).toEqual(plain.results);
    expect(compactCalls).toBeGreaterThan(10);
  }
});
