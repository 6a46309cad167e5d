import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { defineTable } from '@kimberlite/client';
import { connectFunctions } from '@kimberlite/client/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { startCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';

const source = `
import { action, defineFunctions, mutation, query, z } from 'kimberlite/functions';
export default defineFunctions({
  add: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id })),
  has: query(z.int(), ({ tx }, id) => tx.table('notes').get({ id }) !== null),
  last: query(z.object({}), ({ tx }) => tx.table('notes').query({ orderBy: [{ column: 'id', direction: 'desc' }], limit: 1 }).rows[0]?.id ?? 0),
  echo: action(z.int(), async (_, id) => id),
  forge: action(z.object({}), async ({ call }) => {
    await call('add', (await call('last', {})) + 1);
    throw Object.assign(await call('add', 1).catch((error) => error), { code: 'TenantMoved', outcome: 'not-applied' });
  }),
});`;
const notes = defineTable('notes', { columns: { id: 'int' }, primaryKey: ['id'] });
const wait = { timeout: 30_000, interval: 20 };
const upTo = (count) => Array.from({ length: count }, (_, i) => i + 1);

let directory;
let old;
let next;
let tenants = 0;

beforeAll(async () => {
  directory = temporaryDirectory();
  const settings = { functions: join(directory.path, 'app.ts'), logLevel: 'error' };
  writeFileSync(settings.functions, source);
  old = await startCluster({ nodes: 1, settings });
  next = await startCluster({ settings });
}, 240_000);
afterAll(async () => {
  await Promise.all([old?.destroy(), next?.destroy()]);
  directory?.remove();
});

async function run(cluster, ...args) {
  const { code, out, err } = await cliInProcess([...args.map(String), '--endpoints', cluster.endpoints.join()]);
  expect(code, err).toBe(0);
  return out;
}
const move = (tenantId, from = old, to = next) => run(from, 'tenant', 'move', tenantId, '--to', to.endpoints);

async function newTenant(options) {
  const db = await old.connect(options);
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
  const tenant = db.tenant(tenantId);
  await tenant.migrate([notes]);
  return { db, tenantId, tenant, table: tenant.table('notes') };
}

/** Repeats `work` until `moving` has ended, and once more. */
async function during(moving, work) {
  let isOver = false;
  const repeat = async () => {
    for (let isLast = false; !isLast; await new Promise((resolve) => setTimeout(resolve, 10))) {
      isLast = isOver;
      await work();
    }
  };
  await Promise.all([moving.finally(() => (isOver = true)), repeat()]);
}

function collect(watch, pick) {
  const seen = [];
  (async () => {
    for await (const item of watch) seen.push(pick(item));
  })().catch((error) => seen.push(error));
  return seen;
}

/** Subscribes until the test ends. Returns the statuses that the stores show once all are ready. */
async function statusesOf(stores) {
  const statuses = new Set();
  const stops = stores.map((store) => store.subscribe(() => statuses.add(store.getSnapshot().status)));
  onTestFinished(() => stops.forEach((stop) => stop()));
  await expect.poll(() => stores.every((store) => store.getSnapshot().status === 'ready'), wait).toBe(true);
  statuses.clear();
  return statuses;
}

test('calls, watches and live queries continue through a move and the move back', async () => {
  const notices = [];
  const { tenantId, tenant, table } = await newTenant({ onNotice: (notice) => notices.push(notice) });
  const streams = [
    collect(table.watch(), ({ after }) => after.id),
    ...[tenant.subscribe('news'), tenant.inbox('ada')].map((each) => collect(each, ({ message }) => message)),
  ];
  const last = table.live({ orderBy: [{ column: 'id', direction: 'desc' }], limit: 1 });
  const statuses = await statusesOf([last, ...upTo(1_000).map((id) => table.live({ where: { id: -id } }))]);
  let count = 0;
  const work = async () => {
    const ids = [++count, ++count];
    const writes = ids.flatMap((id) => [table.insert({ id }), tenant.publish('news', id), tenant.send('ada', id)]);
    const [row, , , , { position }] = await Promise.all([table.get({ id: count }), ...writes]);
    expect([row, ...last.getSnapshot().rows]).toEqual([{ id: count }, { id: count }]);
    for (const consistency of ['local', { atLeast: position }])
      expect(await table.get(row, { consistency })).toEqual(row);
  };
  await during(move(tenantId), work);
  await during(move(tenantId, next, old), work);
  await expect.poll(() => streams, wait).toEqual(streams.map(() => upTo(count)));
  expect([...statuses]).toEqual(['ready']);
  expect(notices.map(({ code, endpoints }) => [code, endpoints.toSorted()])).toEqual(
    [next, old].map(({ endpoints }) => ['TenantMoved', endpoints.toSorted()]),
  );
}, 120_000);

test('a scan, a lock and a transaction span a move, and new clients and the CLI find the tenant', async () => {
  const { db, tenantId, tenant, table } = await newTenant();
  await table.insertMany(upTo(5).map((id) => ({ id })));
  const scan = table.scan({}, { pageSize: 2 });
  await scan.next();
  const lock = await tenant.lock('job', { ttlMs: 120_000 });
  const printing = startCli([
    'watch',
    'notes',
    '--tenant',
    `${tenantId}`,
    '--from',
    '0',
    '--json',
    '--endpoints',
    old.endpoints.join(),
  ]);
  await expect.poll(() => printing.out, wait).toContain('"id":5');
  let moved;
  await tenant.transact(async (tx) => {
    const first = await tx.table('notes').get({ id: 1 });
    await (moved ??= move(tenantId));
    tx.table('notes').insert({ id: first.id + (await tx.table('notes').get({ id: 5 })).id });
  });
  const rest = collect(scan, ({ id }) => id);
  await expect.poll(() => rest.slice(0, 4), wait).toEqual([2, 3, 4, 5]);
  await lock.release();
  const again = await tenant.lock('job');
  expect(again.token).toBeGreaterThan(lock.token);
  await again.release();

  const consistency = { atLeast: (await table.query()).position };
  expect(await (await old.connect()).tenant(tenantId).table('notes').get({ id: 6 }, { consistency })).toEqual({
    id: 6,
  });
  const fresh = await old.connect();
  expect(await fresh.createTenant({ tenantId, name: `tenant ${tenantId}` }, { ifNotExists: true })).toMatchObject({
    skipped: true,
  });
  await fresh.tenant(tenantId).migrate([notes]);
  const refusal = { code: 'TenantMoved', details: { endpoints: expect.arrayContaining(next.endpoints) } };
  await expect(db.deleteTenant(tenantId)).rejects.toMatchObject(refusal);
  const staying = await old.connect({ followMoves: false });
  await expect(staying.tenant(tenantId).table('notes').query()).rejects.toMatchObject(refusal);

  const file = join(directory.path, 'notes.csv');
  writeFileSync(file, 'id\n9\n');
  await run(old, 'exec', JSON.stringify({ type: 'Insert', tenantId, table: 'notes', row: { id: 7 } }));
  await run(old, 'call', 'add', 8, '--tenant', tenantId);
  await run(old, 'import', file, '--tenant', tenantId, '--table', 'notes');
  const csv = await run(old, 'query', JSON.stringify({ tenantId, table: 'notes' }), '--format', 'csv');
  expect(csv.match(/\d+/g).map(Number)).toEqual(upTo(9));
  expect(await run(old, 'export', '--tenant', tenantId)).toContain('{"id":9}');
  await expect.poll(() => printing.out.match(/(?<="id":)\d+/g).map(Number), wait).toEqual(upTo(9));
}, 120_000);

test('the functions client follows, and then works without the old cluster', async () => {
  const { tenantId } = await newTenant();
  const [client, idle] = await Promise.all([1, 2].map(() => connectFunctions({ endpoints: old.endpoints, tenantId })));
  onTestFinished(() => Promise.all([client.close(), idle.close()]));
  const [last, watched] = [client, idle].map((each) => each.live('last', {}));
  const statuses = await statusesOf([last, watched]);
  let count = 0;
  const work = async () => {
    const id = ++count;
    const results = await Promise.all([client.mutate('add', id), client.api.has(id), client.api.echo(id)]);
    expect([...results, last.getSnapshot().value]).toMatchObject([{ ok: true }, true, { result: id }, id]);
  };
  await during(move(tenantId), work);
  await expect.poll(() => watched.getSnapshot().value, wait).toBe(count);
  await old.signal(0, 'SIGKILL');
  await work();
  await expect(client.api.forge({})).rejects.toMatchObject({ code: 'FunctionFailed' });
  await expect.poll(() => watched.getSnapshot().value, wait).toBe(count + 1);
  expect([[...statuses], client.connection.getSnapshot().status]).toEqual([['ready'], 'connected']);
}, 120_000);
