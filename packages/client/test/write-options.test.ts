import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { connect, Database, type WriteOptions } from '../src/index.ts';
import { failure } from '../src/session/failure.ts';
import { OneNodeServer } from './one-node-server.ts';

let server: OneNodeServer;
let db: Database;
beforeEach(async () => {
  server = await OneNodeServer.start(await freePort());
  db = await connect({ endpoints: [server.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', n: 'int?' }, primaryKey: ['id'] });
});
afterEach(async () => {
  await db.close();
  await server.stop();
});

it('an option that does not apply to the command is rejected, not ignored', async () => {
  const tenant = db.tenant(1);
  const table = tenant.table('t');
  const { position } = await table.insert({ id: 1, n: 1 });
  await table.update({ id: 1 }, { n: 2 });
  const options = { ifVersion: position, timeoutMs: 1000 };
  const update = { type: 'Update', tenantId: 1, table: 't', key: { id: 1 }, set: { n: 99 } } as const;
  await expect(db.exec(update, options)).rejects.toMatchObject({
    code: 'InvalidCommand',
    message: expect.stringMatching(/ifVersion/),
  });
  const ttl: WriteOptions = { ttlMs: 60_000 } as WriteOptions;
  await expect(tenant.transaction((t) => void t.table('t').insert({ id: 5 }), ttl)).rejects.toThrow(/ttlMs/);
  expect(await table.get({ id: 1 })).toMatchObject({ n: 2 });
  await expect(db.exec({ ...update, ifVersion: position }, options)).rejects.toMatchObject({
    code: 'PreconditionFailed',
  });
});

it('a version that was read with ints as bigint guards a write', async () => {
  const big = await connect({ endpoints: [server.endpoint], ints: 'bigint' });
  const table = big.tenant(1).table<{ id: bigint; n: bigint | null }>('t');
  await table.insert({ id: 1n, n: 1n });
  const row = await table.get({ id: 1n }, { select: ['n', '$version'] });
  expect(row).toEqual({ n: 1n, $version: expect.any(Number) });
  const ifVersion = Number(row?.$version);
  await table.update({ id: 1n }, { n: 2n }, { ifVersion });
  await expect(table.update({ id: 1n }, { n: 3n }, { ifVersion })).rejects.toThrow(/version/);
  await big.close();
});

it.each([
  ['Timeout', true],
  ['DiskFull', true],
  ['Overloaded', true],
  ['Closed', false],
] as const)('with an idempotency key, an unknown outcome after %s has retryable: %s', async (code, retryable) => {
  const command = async () => ({ type: 'failure', failure: failure(code, 'unknown', '') });
  const scripted = new Database({ command, encodeShort: () => null } as never, 'auto');
  const insert = scripted.tenant(1).table('t').insert({ id: 1 }, { idempotencyKey: 'k' });
  await expect(insert).rejects.toMatchObject({ code, outcome: 'unknown', retryable });
});
