import { existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { connectMachine } from '@kimberlite/client/machine';
import type { AnyMachine } from '@kimberlite/machine';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { clusterForTest, startCluster, type TestCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

// Application code in real nodes. `late-code.test.ts` covers each kind of callback. The clusters have one node, because
// a primary that dies here would pass the call on.

const directory = temporaryDirectory();
const pathOf = (name: string): string => join(directory.path, name);
const closedUrl = `http://127.0.0.1:${await freePort()}/`;

/** No trap catches it, and V8 dies in it, or is stuck in it until the test kills the node. */
const hugeAllocation = "[...'x'.repeat(4e8)].length";

// The tests assert line numbers of this text.
const app = `import { exit } from 'node:process';
import http from 'node:http';
import { track } from 'common-sdk';
import { counted } from 'module-sdk';
import { existsSync, writeFileSync } from 'node:fs';
import { defineFunctions, mutation, query, z } from 'kimberlite/functions';
const none = z.object({});
process.on('SIGTERM', () => { for (;;); });
http.createServer().listen(0, '127.0.0.1');
export default defineFunctions({
  socket: mutation(none, () => void http.get('${closedUrl}')),
  tracked: mutation(none, () => track()),
  exits: mutation(none, () => exit(1)),
  refined: query(none.refine(() => setTimeout(() => exit(1))), () => 'ok'),
  endless: query(none, () => void (async () => { await 0; for (;;); })()),
  flushes: query(none, () => counted()),
  slow: query(none, () => {
    writeFileSync(${JSON.stringify(pathOf('is-slow'))}, '');
    for (const end = performance.now() + 50; performance.now() < end; );
  }),
  huge: query(none, () => (existsSync(${JSON.stringify(pathOf('is-huge'))}) ? ${hugeAllocation} : 0)),
});`;

const machine = `import { existsSync } from 'node:fs';
import { defineMachine, z } from 'kimberlite/machine';
const none = z.object({});
export default defineMachine({
  name: 'counter',
  version: 1,
  initial: () => 0,
  commands: { exit: none, fail: none, leave: none },
  apply: {
    exit: (count) => { try { process.exit(1); } catch {} return { state: count + 100 }; },
    fail: (count) => ({ state: count, result: void setImmediate(() => { throw new Error('PLANTED'); }) }),
    leave: (count) => {
      Promise.resolve().then(() => { for (;;); });
      return { state: count + 1 };
    },
  },
  queries: {
    count: (count) => count,
    exit: () => process.exit(1),
    huge: () => (existsSync(${JSON.stringify(pathOf('is-huge-query'))}) ? ${hugeAllocation} : 0),
  },
});`;

function writePackage(name: string, type: string, source: string): void {
  mkdirSync(pathOf(`node_modules/${name}`), { recursive: true });
  writeFileSync(pathOf(`node_modules/${name}/package.json`), JSON.stringify({ name, type, main: 'index.js' }));
  writeFileSync(pathOf(`node_modules/${name}/index.js`), source);
}

let cluster: TestCluster;
let db: Database;
const api = () => db.tenant(1).functions();

beforeAll(async () => {
  writePackage('common-sdk', 'commonjs', `exports.track = () => void setTimeout(() => fetch('${closedUrl}'), 1);`);
  const flushing = 'let flushes = 0; setInterval(() => flushes++, 5); export const counted = () => flushes;';
  writePackage('module-sdk', 'module', `${flushing} setTimeout(() => { throw new Error('AT IMPORT'); });`);
  writeFileSync(pathOf('app.ts'), app);
  cluster = await startCluster({ nodes: 1, settings: { functions: pathOf('app.ts') } });
  db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'shop' });
});

afterAll(async () => {
  await cluster?.destroy();
  directory.remove();
});

async function logged(of: TestCluster, ...texts: string[]): Promise<unknown> {
  const find = (): string | undefined =>
    of
      .log(0)
      .split('\n')
      .find((line) => texts.every((text) => line.includes(text)));
  await until(`the node logs ${texts}`, () => find() !== undefined);
  return JSON.parse(find() ?? '');
}

const hangUp = (of: TestCluster): void => void process.kill(of.pid(0) ?? Number.NaN, 'SIGHUP');
const warningsOf = async (of: TestCluster): Promise<unknown> => (await of.status(0))?.warnings ?? [];

/** Makes a call in which the node dies, and starts the node again. */
async function crash(of: TestCluster, flag: string, call: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  writeFileSync(pathOf(flag), '');
  const marker = join(of.directory, 'node-0', 'crashed-functions');
  const isMarked = () => statSync(marker, { throwIfNoEntry: false })?.size > 0;
  // V8 may yet terminate the function before the kill, and the watchdog then rightly removes its name.
  await until('the node has died in the function', async () => {
    const abort = new AbortController();
    let hasEnded = false;
    const calling = Promise.allSettled([call(abort.signal)]).then(() => (hasEnded = true));
    await until('the watchdog names the function', () => hasEnded || isMarked());
    abort.abort();
    await of.signal(0, 'SIGKILL');
    await calling;
    const hasDiedInIt = isMarked();
    of.start(0);
    await of.converged();
    return hasDiedInIt;
  });
}

test('faults of handlers, schemas and packages are logged, and the node serves on', async () => {
  const pid = cluster.pid(0);
  const late = (name: string): Promise<unknown> => logged(cluster, 'a timer or promise', `"function":"${name}"`);
  const site = (line: number): string => `${pathOf('app.ts')}:${line}`;
  await expect(api().exits({})).rejects.toMatchObject({ message: expect.stringContaining('would end the node') });
  for (const name of ['socket', 'tracked', 'refined', 'endless']) await api()[name]({});
  expect(await late('socket')).toMatchObject({ error: expect.stringContaining('ECONNREFUSED'), site: site(11) });
  expect(await late('tracked')).toMatchObject({ error: 'fetch failed', site: site(12) });
  expect(await late('refined')).toMatchObject({ error: expect.stringContaining('process.exit()'), site: site(14) });
  expect(await late('endless')).toMatchObject({ error: expect.stringContaining('terminated'), site: site(15) });
  expect(cluster.log(0)).toContain('AT IMPORT');
  const flushes = async (): Promise<unknown> => JSON.stringify(await api().flushes({}));
  const before = await flushes();
  await until("the package's timer has run again", async () => (await flushes()) !== before);
  expect(cluster.pid(0)).toBe(pid);
});

test('a module that exits while it reloads is refused', async () => {
  writeFileSync(pathOf('app.ts'), `await 0; process.exit(1);\n${app}`);
  onTestFinished(() => writeFileSync(pathOf('app.ts'), app));
  hangUp(cluster);
  expect(await logged(cluster, 'reload failed')).toMatchObject({ msg: expect.stringMatching(/exit\(\).*app\.ts:1/) });
  await api().flushes({});
});

test('a reload logs an optional setting that is missing, and succeeds', async () => {
  writeFileSync(pathOf('settings.json'), '{}');
  writeFileSync(pathOf('app.ts'), `import { size } from './settings.json'; () => size ?? 50; ${app}`);
  onTestFinished(() => writeFileSync(pathOf('app.ts'), app));
  hangUp(cluster);
  expect(await logged(cluster, 'an import of the module')).toMatchObject({
    problem: expect.stringContaining('"size"'),
  });
  expect(await warningsOf(cluster)).toEqual([]);
});

test('a kill during a handler gets no function refused, and no listener or server delays a stop', async () => {
  const calls = Promise.allSettled(Array.from({ length: 10 }, () => api().slow({})));
  await until('the handler runs', () => existsSync(pathOf('is-slow')));
  await cluster.signal(0, 'SIGKILL');
  cluster.start(0);
  await calls;
  await cluster.converged();
  expect(await warningsOf(cluster)).toEqual([]);
  await cluster.signal(0, 'SIGTERM');
  await logged(cluster, '"msg":"stopped"');
  cluster.start(0);
  await cluster.converged();
});

test('a function in which V8 has died is refused until a reload', async () => {
  await crash(cluster, 'is-huge', (signal) => api().huge({}, { signal }));
  const refused = { code: 'FunctionFailed', message: expect.stringContaining('refuses it until a reload') };
  await expect(api().huge({})).rejects.toMatchObject(refused);
  await api().flushes({});
  expect(await logged(cluster, 'the node died')).toMatchObject({ function: 'huge', site: `${pathOf('app.ts')}:21` });
  expect(await warningsOf(cluster)).toEqual([{ code: 'function-crashed', message: expect.stringContaining('"huge"') }]);

  writeFileSync(pathOf('app.ts'), app.replace(hugeAllocation, '1'));
  hangUp(cluster);
  await until('the reload has ended', async () => JSON.stringify(await warningsOf(cluster)) === '[]');
  await api().huge({});
  expect(await warningsOf(cluster)).toEqual([]);
  expect(existsSync(join(cluster.directory, 'node-0', 'crashed-functions'))).toBe(false);
});

test("a machine's exits, late callbacks and fatal queries are contained, and its log replays the same", async () => {
  interface Counter extends AnyMachine {
    readonly queries: Record<'count' | 'exit' | 'huge', () => number>;
  }
  writeFileSync(pathOf('counter.ts'), machine);
  const node = await clusterForTest({ nodes: 1, settings: { machine: pathOf('counter.ts') } });
  const client = await connectMachine<Counter>({ machine: 'counter', endpoints: node.endpoints });
  onTestFinished(() => client.close());
  const exited = { code: 'StateTransitionFailed', message: expect.stringContaining('would end the node') };
  await expect(client.call('exit', {})).rejects.toMatchObject(exited);
  await expect(client.query('exit')).rejects.toMatchObject(exited);
  await client.call('fail', {});
  const site = (line: number): string => `${pathOf('counter.ts')}:${line}`;
  expect(await logged(node, 'a timer or promise of the machine', 'PLANTED')).toMatchObject({ site: site(11) });
  await client.call('leave', {});
  expect(await logged(node, 'a timer or promise of the machine', 'terminated')).toMatchObject({ site: site(13) });

  await crash(node, 'is-huge-query', (signal) => client.query('huge', undefined, { signal }));
  await expect(client.query('huge')).rejects.toMatchObject({ message: expect.stringContaining('until a reload') });
  expect(await client.query('count')).toMatchObject({ value: 1 });
  hangUp(node);
  await until('the warning has gone', async () => JSON.stringify(await warningsOf(node)) === '[]');
});
