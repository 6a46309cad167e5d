import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { cli } from '../../support/cli.ts';
import { createCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

const directory = temporaryDirectory();
const pathOf = (name: string): string => join(directory.path, name);
const saveLabel = (label: string): void => writeFileSync(pathOf('label.mjs'), `export const label = '${label}';`);

/** The provider answers a request only when the test ends its response. */
const mails = [];
const provider = createServer(({ url, headers }, response) =>
  mails.push({ url, key: headers['idempotency-key'], response }),
);
async function mailTo(name: string, attempt = 1) {
  const found = () => mails.filter(({ url }) => url === `/${name}`)[attempt - 1];
  await until(`attempt ${attempt} to mail ${name} arrives`, () => found() !== undefined);
  return found();
}

let cluster, db, api, token;
const urlOf = (replica: number): string => cluster.member(replica).endpoint.replace('ws', 'http');
const rowsOf = async (table: string) => (await db.tenant(1).table(table).query()).rows;
const drained = () => until('all started actions have succeeded', async () => (await rowsOf('$actions')).length === 0);

/** Awaits an action on one node. */
async function callOn(replica: number, name: string, input: unknown = null) {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const url = `${urlOf(replica)}/v1/call/${name}?tenantId=1&timeoutMs=120000`;
  return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(input) })).json();
}
const about = async (replica: number) => (await callOn(replica, 'about')).result;

/** In a container, an orphan may stay a zombie. */
const isRunning = (pid: number): boolean =>
  /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', String(pid)]).stdout.toString());

const childrenOf = (replica: number): number =>
  spawnSync('ps', ['-A', '-o', 'ppid='])
    .stdout.toString()
    .split('\n')
    .filter((parent) => Number(parent) === cluster.pid(replica)).length;

async function reload(replica: number): Promise<void> {
  const reloads = () => cluster.log(replica).split('reloaded the functions').length;
  const before = reloads();
  process.kill(cluster.pid(replica), 'SIGHUP');
  await until('the node has reloaded', () => reloads() > before);
}

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  const { privateKey, publicKey } = generateSigningKey();
  token = await createToken({ key: privateKey, role: 'admin', tenantId: 'all', subject: 'root' });
  for (const [name, text] of Object.entries({ privateKey, publicKey, token })) writeFileSync(pathOf(name), text);
  copyFileSync(join(import.meta.dirname, 'actions-app.mjs'), pathOf('app.mjs'));
  saveLabel('one');
  cluster = await createCluster({
    settings: {
      functions: pathOf('app.mjs'),
      authKeys: pathOf('publicKey'),
      authSigningKey: pathOf('privateKey'),
      publicTenants: [1],
      actionMemoryBytes: 256 * 1_048_576,
      startedActionsProcess: 'own',
      failureTimeoutMs: 3000,
    },
    environment: () => ({ MAIL_URL: `http://127.0.0.1:${provider.address().port}` }),
  });
  cluster.startAll();
  db = await cluster.connect({ token, timeoutMs: 120_000, connectTimeoutMs: 120_000 });
  await until('protocol 5 is in force', async () =>
    (await db.status()).replicas.every(({ versionInForce }) => versionInForce >= 5),
  );
  await db.createTenant({ tenantId: 1, name: 'post' });
  await db.tenant(1).createTable('notes', { columns: { text: 'text' }, primaryKey: ['text'] });
  api = db.tenant(1).functions();
});

afterAll(async () => {
  await cluster?.destroy();
  provider.close().closeAllConnections();
  directory.remove();
});

test('a page from a route signs in with an action, and awaits another', async (context) => {
  requireBrowser(context);
  const contents = `import { connectFunctions } from '@kimberlite/client/functions';
    const options = { endpoints: ['ws://' + location.host], tenantId: 1 };
    const visitor = await connectFunctions(options);
    const refusal = await visitor.api.about().catch((error) => error.code);
    const user = await connectFunctions({ ...options, token: (await visitor.api.signIn('ada')).result });
    document.body.innerHTML = '<p>' + [refusal, (await user.api.about()).result.caller];`;
  await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    format: 'esm',
    outfile: pathOf('page.js'),
  });
  const browser = new Browser();
  onTestFinished(() => browser.stop());
  await browser.start();
  const { page } = await browser.visit(`${urlOf(1)}/`, 'p');
  expect(await page.textContent('p')).toBe('Unauthenticated,ada');
});

test('the CLI awaits an action, whose token opens a route until it is revoked', async () => {
  const { out } = await cli(['call', 'signIn', '"bob"', '--token-file', pathOf('token'), ...cluster.flags]);
  const get = (path: string, bearer?: string) =>
    fetch(urlOf(2) + path, { headers: bearer && { authorization: `Bearer ${bearer}` } });
  const late = await cli(['call', 'idle', '--timeout-ms', '100', '--token-file', pathOf('token'), ...cluster.flags]);
  expect(late.err).toContain('Timeout');
  const bob = JSON.parse(out);
  expect(await (await get('/me', bob)).json()).toBe('bob');
  const others = await Promise.all([get('/me'), get('/me?tenantId=2', bob), get('/?tenantId=2'), get('/', 'a.b.c')]);
  expect(others.map(({ status }) => status)).toEqual([401, 403, 401, 200]);
  await cli(['token', 'revoke', '--subject', 'bob', '--token-file', pathOf('token'), ...cluster.flags]);
  await until('the route refuses the token', async () => (await get('/me', bob)).status === 401);
});

test('an action that rejects reports not-applied only if none of its mutations has committed', async () => {
  const outcomeAfter = async (name: string) => (await callOn(0, 'decline', [name, 'declined'])).error;
  const rejected = (outcome: string) => ({ code: 'FunctionRejected', reason: 'Declined', outcome });
  expect(await outcomeAfter('echo')).toMatchObject(rejected('not-applied'));
  expect(await outcomeAfter('note')).toMatchObject(rejected('unknown'));
  // The second insert of the note fails.
  expect(await outcomeAfter('note')).toMatchObject(rejected('not-applied'));
  expect(await api.decline(['note', 'declined again'])).toMatchObject({ ok: false, error: 'Declined' });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const request = { method: 'POST', headers, body: '["note", "declined at last"]' };
  expect((await fetch(`${urlOf(0)}/v1/call/decline?tenantId=1`, request)).status).toBe(422);
  expect((await rowsOf('notes')).filter(({ text }) => text.startsWith('declined'))).toHaveLength(3);
});

test('a mutation that starts after its action has rejected also makes the outcome unknown', async () => {
  expect((await callOn(0, 'declineEarly', 'late')).error).toMatchObject({ reason: 'Declined', outcome: 'unknown' });
});

test('an action that awaits for ever, or leaves a rejection behind, costs no other', async () => {
  const before = await about(1);
  const bystander = callOn(1, 'mail', 'patient');
  const { response } = await mailTo('patient');
  expect((await callOn(1, 'wait')).error.message).toContain('timeoutMs of 200');
  await callOn(1, 'fault', 'stray');
  await until('the rejection is logged with its line', () => /STRAY.*app\.mjs:\d+/.test(cluster.log(1)));
  response.end();
  expect(await bystander).toMatchObject({ ok: true });
  expect(await about(1)).toEqual(before);
});

test('only a node that runs started actions has a process for them', async () => {
  const { primary } = (await db.status()).replicas[0];
  expect([0, 1, 2].map(childrenOf)).toEqual([1, 1, 1]);
  await api.jotAll(['first']);
  await drained();
  expect([0, 1, 2].map((after) => childrenOf((primary + after) % 3))).toEqual([2, 1, 1]);
});

test.each([
  ['exit', 'exited with code 3'],
  ['heap', 'lack of memory'],
  ['buffers', 'lack of memory'],
])('the fault "%s" costs only the runs in its process', async (fault, reason) => {
  const { primary, view } = (await db.status()).replicas[0];
  const { pid } = await about(primary);
  // The next child must not pick this up.
  saveLabel('not reloaded');
  const elsewhere = callOn((primary + 1) % 3, 'mail', `far-${fault}`);
  await api.begin(['mail', fault]);
  const endedEarly = elsewhere.then((report) => Promise.reject(new Error(JSON.stringify(report))));
  const [far, started] = await Promise.race([Promise.all([mailTo(`far-${fault}`), mailTo(fault)]), endedEarly]);
  const failed = api.fault(fault).catch((error) => error);
  far.response.end();
  expect(await elsewhere).toMatchObject({ ok: true });
  expect(await failed).toMatchObject({ code: 'FunctionFailed', message: expect.stringContaining(reason) });
  expect(await rowsOf('$actions')).toMatchObject([{ attempt: 1 }]);
  expect(started.response.destroyed).toBe(false);
  started.response.end();
  await drained();
  expect(await about(primary)).toMatchObject({ label: 'one' });
  expect(isRunning(pid)).toBe(false);
  expect((await db.status()).replicas).toMatchObject([{ view }, { view }, { view }]);
});

test('the metrics count runs and ended processes', async () => {
  const { primary } = (await db.status()).replicas[0];
  const text = await (
    await fetch(`${cluster.adminUrl(primary)}/metrics`, { headers: { authorization: `Bearer ${token}` } })
  ).text();
  expect(text).toContain('kimberlite_action_process_failures_total 3');
  expect(text).toContain('kimberlite_function_runs_total{function="fault",outcome="failed"} 3');
  expect(text).toContain('kimberlite_action_runs_active 0');
});

test('a started action that ends its process uses up only its own attempts', async () => {
  const before = (await api.about()).result;
  await api.jotAll(['poison', 'innocent']);
  await until('both have ended', async () => (await rowsOf('$actions')).every(({ state }) => state === 'failed'));
  const failed = await rowsOf('$actions');
  for (const { runId } of failed) await api.cancel(runId);
  expect(failed).toMatchObject([{ input: '"poison"', lastError: 'its process exited with code 4' }]);
  expect(await rowsOf('notes')).toContainEqual(expect.objectContaining({ text: 'innocent' }));
  expect((await api.about()).result).toEqual(before);
});

test('attempts that fail together are due again at different times', async () => {
  await api.failAll(12);
  await until('all have failed once', async () => (await rowsOf('$actions')).every(({ failures }) => failures === 1));
  const rows = await rowsOf('$actions');
  await Promise.all(rows.map(({ runId }) => api.cancel(runId)));
  const waitsSeconds = rows.map(({ dueAt, startedAt }) => (dueAt - startedAt) / 1_000_000);
  expect(Math.min(...waitsSeconds)).toBeGreaterThanOrEqual(2000);
  expect(Math.max(...waitsSeconds) - Math.min(...waitsSeconds)).toBeGreaterThan(100);
});

test('a reload lets running actions finish on the old module', async () => {
  const { pid } = await about(1);
  const running = callOn(1, 'mail', 'reload');
  const { response } = await mailTo('reload');
  saveLabel('two');
  await reload(1);
  expect(await about(1)).toMatchObject({ label: 'two' });
  response.end();
  expect(await running).toMatchObject({ result: 'one' });
  await until('the old process has ended', () => !isRunning(pid));
});

test('the old module serves until a child has loaded the new one, and a child that cannot load is reported', async () => {
  const warnings = async () => JSON.stringify((await db.status()).replicas[1].warnings);
  // The provider decides when a child's load ends, and how.
  writeFileSync(
    pathOf('label.mjs'),
    `export const label = 'three';
    if (process.pid !== ${cluster.pid(1)} && !(await fetch(process.env.MAIL_URL + '/load')).ok) throw new Error('IN USE');`,
  );
  const endLoad = async (load: number, status: number) => (await mailTo('load', load)).response.writeHead(status).end();
  process.kill(cluster.pid(1), 'SIGHUP');
  await mailTo('load');
  expect(await about(1)).toMatchObject({ label: 'two' });
  await endLoad(1, 500);
  await until('the reload has failed', async () => /functions-reload-failed.*IN USE/.test(await warnings()));
  expect(await about(1)).toMatchObject({ label: 'two' });
  await Promise.all([reload(1), endLoad(2, 200)]);
  expect(await about(1)).toMatchObject({ label: 'three' });

  await callOn(1, 'fault', 'exit');
  const waiting = about(1);
  await endLoad(3, 500);
  await until('the node warns', async () => /actions-unavailable.*IN USE/.test(await warnings()));
  saveLabel('four');
  await reload(1);
  expect(await waiting).toMatchObject({ label: 'four' });
  expect(await warnings()).not.toContain('actions-unavailable');
});

async function expectBusyChildReplaced(): Promise<void> {
  await rowsOf('notes');
  const { replica } = (await db.status()).replicas.find(({ role }) => role === 'backup');
  const { pid } = await about(replica);
  const failed = callOn(replica, 'fault', 'spin');
  await until('the child is busy', () => cluster.log(replica).includes('spinning'));
  // With one node down, this write needs the busy child's node.
  await db.tenant(1).table('notes').insert({ text: 'meanwhile' });
  expect((await failed).error.message).toContain('was blocked');
  expect((await about(replica)).pid).not.toBe(pid);
  expect(isRunning(pid)).toBe(false);
}

test('started actions outlast a killed primary, and a busy child ends with its node or by it', async () => {
  const { primary } = (await db.status()).replicas[0];
  const names = Array.from({ length: 20 }, (_, i) => `user${i}`);
  const begun = await Promise.all(names.map((name) => api.begin(['mail', name])));
  for (const name of names) await mailTo(name);
  const pids = [(await about(primary)).pid, (await api.fault('program')).result];
  const awaited = api.fault('spin').catch((error) => error);
  await until('the child is busy', () => cluster.log(primary).includes('spinning'));
  expect(pids.map(isRunning)).toEqual([true, true]);
  await cluster.signal(primary, 'SIGKILL');
  expect(await awaited).toMatchObject({ code: 'FunctionFailed', outcome: 'unknown' });
  await until('the child and its program have ended', () => !pids.some(isRunning));
  // It takes about as long as the leases need to expire.
  await expectBusyChildReplaced();
  for (const [i, name] of names.entries()) {
    const { key, response } = await mailTo(name, 2);
    expect(key).toBe(begun[i].result);
    response.end();
  }
  await drained();
  expect((await rowsOf('notes')).filter(({ text }) => text.includes('user'))).toHaveLength(40);
  cluster.start(primary);
  await until('the node is back', async () => (await db.status()).replicas.every(({ health }) => health?.isCaughtUp));
});

/** Answers a started action's mail only once the primary is about to leave its role. */
async function expectOneMailThrough(name: string, leave: (primary: number) => Promise<unknown>): Promise<void> {
  await api.begin(['mail', name]);
  const { response } = await mailTo(name);
  const { primary } = (await db.status()).replicas[0];
  const logged = cluster.log(primary).length;
  const left = leave(primary);
  await until('the primary waits', () => cluster.log(primary).includes('waiting for started actions', logged));
  response.end();
  await left;
  expect(await rowsOf('$actions')).toEqual([]);
  expect(mails.filter(({ url }) => url === `/${name}`)).toHaveLength(1);
}

test('a transfer lets a started action finish', () =>
  expectOneMailThrough('transfer', () => cli(['transfer', '--token-file', pathOf('token'), ...cluster.flags])));

test('a stopping primary lets a started action finish, and then an awaited one', async () => {
  const running = api.mail('last');
  const { response } = await mailTo('last');
  await expectOneMailThrough('stop', async (primary) => {
    const stopped = cluster.signal(primary, 'SIGTERM');
    await until('the node is stopping', () => cluster.log(primary).includes('stopping: handing over'));
    response.end();
    await stopped;
  });
  expect(await running).toMatchObject({ ok: true });
});

test('a module without actions has no child', async () => {
  const { replica } = (await db.status()).replicas.find(({ reachable }) => reachable);
  expect(childrenOf(replica)).toBeGreaterThan(0);
  writeFileSync(pathOf('app.mjs'), 'export default {};');
  await reload(replica);
  await until('the child has ended', () => childrenOf(replica) === 0);
  expect((await fetch(urlOf(replica))).status).toBe(426);
});
