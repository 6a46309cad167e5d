import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { WatchDriver } from '../../../packages/client/src/watch/watch-driver.ts';
import { startCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';

const source = (title = 'row.id') => `
import { defineFunctions, mutation, query, reject, z } from 'kimberlite/functions';
const tables = ['left', 'right'];
export default defineFunctions({
  add: mutation(z.int(), ({ tx }, id) => void tables.map((name) => tx.table(name).insert({ id }))),
  counts: query(z.object({}), ({ tx }) => tables.map((name) => tx.table(name).query().rows.length)),
  count: query(z.string(), ({ tx }, name) => tx.table(name).query().rows.length),
  title: query(z.int(), ({ tx }, id) => {
    const row = tx.table('left').get({ id }) ?? reject('NotFound');
    return row.id === id ? ${title} : row;
  }),
  stuck: query(z.object({}), ({ tx }) => {
    while (tx.table('left').query().rows.length === 1) for (;;);
    return 'free';
  }),
});`;
const wait = { timeout: 60_000, interval: 20 };
const definition = { columns: { id: 'int' }, primaryKey: ['id'] };

let cluster;
let db;
let directory;
let functions;
let tenants = 0;

beforeAll(async () => {
  directory = temporaryDirectory();
  functions = join(directory.path, 'app.ts');
  writeFileSync(functions, source());
  cluster = await startCluster({ settings: { functions, logLevel: 'error' } });
  db = await cluster.connect({ timeoutMs: 90_000 });
}, 240_000);
afterAll(async () => {
  await cluster?.destroy();
  directory?.remove();
});

async function newTenant() {
  const tenantId = ++tenants;
  await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
  const tenant = db.tenant(tenantId);
  for (const name of ['left', 'right']) await tenant.createTable(name, definition);
  return { tenant, api: tenant.functions() };
}

/** Subscribes until the test ends. Returns a function that gives the value, the number of rows or the error's code. */
function subscribed(live, listener = () => {}) {
  onTestFinished(live.subscribe(listener));
  return () => {
    const { status, value, rows, error } = live.getSnapshot();
    return status === 'ready' ? (value ?? rows.length) : (error?.code ?? status);
  };
}

test('every kind of write is in the live queries when it resolves, and calls resolve in order', async () => {
  const { tenant, api } = await newTenant();
  const left = tenant.table('left');
  const shown = [subscribed(api.count.live('left')), subscribed(left.live())];
  await expect.poll(() => shown.map((show) => show()), wait).toEqual([0, 0]);
  const writes = [
    (id) => api.add(id),
    (id) => left.insert({ id }),
    (id) => tenant.transaction((tx) => void tx.table('left').insert({ id })),
    (id) =>
      tenant.transact(async (tx) => void ((await tx.table('left').get({ id })) ?? tx.table('left').insert({ id }))),
  ];
  let count = 0;
  for (const write of [...writes, ...writes]) {
    await write(++count);
    expect(shown.map((show) => show())).toEqual([count, count]);
  }
  const order = [];
  const other = (await newTenant()).tenant.table('left');
  const calls = [
    api.add(100),
    other.insert({ id: 1 }),
    left.delete({ id: 1 }),
    left.insert({ id: 100 }),
    left.insert({ id: 101 }),
  ];
  await Promise.allSettled(calls.map((call, i) => call.finally(() => order.push(i))));
  expect(order).toEqual([0, 1, 2, 3, 4]);
});

test('a write does not wait for the live queries that may lag, and they catch up', async () => {
  const { tenant, api } = await newTenant();
  const mayLag = { mayLag: true };
  const lagging = [api.count.live('left', mayLag), tenant.table('right').live({}, mayLag)].map((live) =>
    subscribed(live),
  );
  await vi.waitFor(() => expect(lagging.map((shown) => shown())).toEqual([0, 0]), wait);
  const holds = vi.spyOn(WatchDriver.prototype, 'hold');
  await api.add(1);
  expect(holds.mock.calls.filter(([, , written]) => written?.tenantId === tenants)).toEqual([]);
  holds.mockRestore();
  const counts = subscribed(api.counts.live());
  await api.add(2);
  expect(counts()).toEqual([2, 2]);
  await vi.waitFor(() => expect(lagging.map((shown) => shown())).toEqual([2, 2]), wait);
  expect(() => api.counts.live({}, { mayLag: 'yes' })).toThrow('mayLag: must be true or false');
});

test('a subscriber sees an error, and the result again once the row, the table or the module is there', async () => {
  const { tenant, api } = await newTenant();
  const deploy = (title) => {
    writeFileSync(functions, source(title));
    for (const { replica } of cluster.members) process.kill(cluster.pid(replica) ?? Number.NaN, 'SIGHUP');
  };
  const shown = [api.title.live(7), api.count.live('late'), tenant.table('late').live()].map((live) =>
    subscribed(live),
  );
  const shows = (expected) => expect.poll(() => shown.map((show) => show()), wait).toEqual(expected);
  await shows(['FunctionRejected', 'FunctionFailed', 'TableNotFound']);
  await api.add(7);
  await tenant.createTable('late', definition);
  await shows([7, 0, 0]);
  deploy('row.name.length');
  await shows(['FunctionFailed', 0, 0]);
  deploy('row.id');
  await shows([7, 0, 0]);
});

test('a write resolves although it makes a live handler loop, and the next one frees that handler', async () => {
  const { api } = await newTenant();
  const show = subscribed(api.stuck.live());
  await expect.poll(show, wait).toBe('free');
  await api.add(1);
  await expect.poll(show, wait).toBe('FunctionFailed');
  await api.add(2);
  await expect.poll(show, wait).toBe('free');
});

test('a lock is taken and renewed while writes wait for a live query that does not start', async () => {
  const { tenant } = await newTenant();
  await (await tenant.lock('warm')).release();
  const client = await cluster.connect({ timeoutMs: 90_000 });
  const own = client.tenant(tenant.tenantId);
  const startQuery = vi.spyOn(client.driver, 'startQuery').mockReturnValue(new Promise(() => {}));
  const hold = vi.spyOn(client.driver.watches(), 'hold');
  const show = subscribed(own.table('left').live());
  const lock = await own.lock('job', { ttlMs: 6_000 });
  const version = async () => (await tenant.table('_locks').get({ name: 'job' }, { select: ['$version'] })).$version;
  await expect.poll(version, wait).toBeGreaterThan(lock.token);
  expect(hold).not.toHaveBeenCalled();
  await own.table('left').insert({ id: 1 }, { timeoutMs: 5_000 });
  expect([show(), startQuery.mock.calls.length, hold.mock.calls.length]).toEqual(['loading', 1, 1]);
  await client.close();
});

test('live queries show committed states together and in order while each node is killed in turn', async () => {
  const { tenant, api } = await newTenant();
  let added = 0;
  await api.add(++added);
  const client = await cluster.connect({ timeoutMs: 90_000 });
  const reader = client.tenant(tenant.tenantId);
  const shown = [];
  const torn = [];
  const check = () => {
    const counts = shown.map((show) => show()).filter((count) => typeof count === 'number');
    if (new Set(counts).size > 1) torn.push(counts);
  };
  const join = (live) => shown.push(subscribed(live, check));
  const results = [];
  const loop = (async () => {
    for await (const counts of reader.functions().counts.live()) results.push(counts);
  })();
  const showsAll = () =>
    expect
      .poll(() => [results.at(-1), shown.map((show) => show())], wait)
      .toEqual([[added, added], shown.map(() => added)]);
  await showsAll();
  for (const { replica } of cluster.members) {
    join(reader.functions().count.live('left'));
    const writes = Array.from({ length: 5 }, () => api.add(++added));
    join(reader.table('right').live());
    await cluster.signal(replica, 'SIGKILL');
    await Promise.all([...writes, api.add(++added)]);
    await showsAll();
    cluster.start(replica);
    await cluster.converged();
  }
  await client.close();
  await loop;
  const increasing = [...new Set(results.map(([left]) => left))].sort((a, b) => a - b);
  expect([results, torn]).toEqual([increasing.map((count) => [count, count]), []]);
  expect(results[0]).toEqual([1, 1]);
}, 240_000);
