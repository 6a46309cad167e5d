import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectMachine } from '@kimberlite/client/machine';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { clusterForTest, startCluster, type TestCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

// V8 really dies in these tests. Small heaps make that quick.

const directory = temporaryDirectory();
const pathOf = (name: string): string => join(directory.path, name);
afterAll(() => directory.remove());

const environment = () => ({ NODE_OPTIONS: '--max-old-space-size=160' });
/** One built-in function, which no timeout interrupts, needs about 500 MiB. */
const exhaust = `JSON.parse('[' + '{},'.repeat(8e6) + '0]').length`;

const app = `import { existsSync, writeFileSync } from 'node:fs';
import { defineFunctions, mutation, query, z } from 'kimberlite/functions';
const input = z.object({ isFatal: z.boolean() });
const run = (_, { isFatal }) => (isFatal ? ${exhaust} : 'ok');
const flag = ${JSON.stringify(pathOf('has-died'))};
export default defineFunctions({
  write: mutation(input, run),
  read: query(input, run),
  tick: mutation(input, run),
  keep: mutation(input, (_, { isFatal }) => void (isFatal && (globalThis.kept = new Array(3e7)))),
  innocent: mutation(z.object({}), () => {
    if (existsSync(flag)) return 'ok';
    writeFileSync(flag, '');
    process.getBuiltinModule('node:child_process').execSync('kill -9 ' + process.pid);
  }),
});`;

const machine = `import { defineMachine, z } from 'kimberlite/machine';
export default defineMachine({
  name: 'counter',
  version: 1,
  initial: () => 0,
  commands: { add: z.object({}) },
  apply: { add: (count) => ({ state: count + 1 }) },
  queries: { count: (count) => count, huge: () => ${exhaust} },
});`;

const replicas = [0, 1, 2];
const [fatal, harmless] = [{ isFatal: true }, { isFatal: false }];
const refused = { message: expect.stringContaining('refuses it until a reload') };

/** Waits for the first node to end, and returns it once the others have agreed on a primary. */
async function onlyVictim(cluster: TestCluster): Promise<number> {
  const dead = () => replicas.filter((replica) => cluster.pid(replica) === undefined);
  await until('a node has died', () => dead().length > 0);
  await cluster.primary();
  expect(dead()).toHaveLength(1);
  return dead()[0];
}

describe('in a secure cluster', () => {
  let cluster: TestCluster;
  let tenant;
  const api = () => tenant.functions();
  const warned = async () =>
    (await cluster.statuses()).filter((status) => status?.warnings?.some(({ code }) => code === 'function-crashed'));

  beforeAll(async () => {
    writeFileSync(pathOf('app.ts'), app);
    cluster = await startCluster({ secure: true, environment, settings: { functions: pathOf('app.ts') } });
    const db = await cluster.connect(cluster.access);
    await db.createTenant({ tenantId: 1, name: 'shop' });
    tenant = db.tenant(1);
  });
  afterAll(() => cluster?.destroy());

  async function restartVictim(): Promise<void> {
    cluster.start(await onlyVictim(cluster));
    await cluster.converged();
  }

  test('a call during which a node is killed runs on the next primary', async () => {
    expect(await api().innocent({})).toMatchObject({ result: 'ok' });
    await restartVictim();
    expect(await warned()).toEqual([]);
  });

  test('a mutation that the SDK resends ends one node', async () => {
    await expect(api().write(fatal)).rejects.toMatchObject(refused);
    expect(await api().read(harmless)).toBe('ok');
    await restartVictim();
  });

  test('a mutation is also refused if what it keeps ends the node after its run', async () => {
    await Promise.allSettled([api().keep(fatal)]);
    await restartVictim();
    await expect(api().keep(harmless)).rejects.toMatchObject(refused);
  });

  test('a live query ends one node', async () => {
    await expect(api().read.live(fatal)[Symbol.asyncIterator]().next()).rejects.toMatchObject(refused);
    await expect(api().read(fatal)).rejects.toMatchObject(refused);
    await restartVictim();
  });

  test('a timer ends one node, and stays for the corrected module', async () => {
    await tenant.schedule('timer', { afterMs: 100 }, 'tick', fatal);
    const hasFailed = async () => (await tenant.table('$timers').query()).rows[0].lastError !== null;
    await until('another node has refused the timer', hasFailed);
    await tenant.cancel('timer');
    await restartVictim();
  });

  test('a reload accepts the functions again', async () => {
    expect(await warned()).toHaveLength(3);
    for (const replica of replicas) process.kill(cluster.pid(replica), 'SIGHUP');
    await until('no node warns', async () => (await warned()).length === 0);
    expect(await api().write(harmless)).toMatchObject({ result: 'ok' });
    for (const { dataDir } of cluster.members) expect(existsSync(join(dataDir, 'crashed-peers'))).toBe(false);
  });
});

test("a machine's query ends one node", async () => {
  writeFileSync(pathOf('counter.ts'), machine);
  const cluster = await clusterForTest({ environment, settings: { machine: pathOf('counter.ts') } });
  const client = await connectMachine({ machine: 'counter', endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.call('add', {});
  await expect(client.query('huge')).rejects.toMatchObject(refused);
  await onlyVictim(cluster);
  expect(await client.query('count')).toMatchObject({ value: 1 });
});
