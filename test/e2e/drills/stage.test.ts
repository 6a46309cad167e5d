import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { drillProject } from '../../../packages/cli/src/drill-project.ts';
import { Rig } from '../../../packages/drill/src/rig/rig.ts';
import { openStage } from '../../../packages/drill/src/stage/open-stage.ts';
import { withApplication } from '../../../packages/drill/src/stage/scratch-setup.ts';
import type { ApplicationStage } from '../../../packages/drill/src/application/stage.ts';
import { bin } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';

const app = `import { action, defineCrons, defineFunctions, defineTable, mutation, query, reject, route, z } from 'kimberlite/functions';
import { existsSync } from 'node:fs';
import { request } from 'node:http';

export const tables = [defineTable('paid', { columns: { id: { type: 'int', generated: 'id' } }, primaryKey: ['id'] })];
const none = z.object({});
const { PROVIDER, SHELL_KEY = null } = process.env;
const post = (path, { runId, attempt }, headers) =>
  fetch(PROVIDER + path, { method: 'POST', headers, body: JSON.stringify({ runId, attempt, pid: process.pid }) });
const send = (options) => new Promise((done) => request(PROVIDER, { method: 'POST', ...options }, done).on('error', done).end('{}'));

const app = defineFunctions({
  begin: mutation(none, ({ tx }) => {
    for (const name of ['careful', 'careless', 'sdk', 'declined']) tx.start(name, {}, { attempts: 1 });
    tx.start('careful', {}, { afterMs: 86_400_000 });
    tx.schedule('soon:1', { afterMs: 1 }, 'idle', {});
    tx.schedule('refused:1', { afterMs: 1 }, 'refuse', {});
  }),
  idle: mutation(none, () => {}),
  refuse: mutation(none, () => reject('No')),
  markPaid: mutation(none, ({ tx }) => void tx.table('paid').insert({})),
  paid: query(none, ({ tx }) => tx.table('paid').query({}).rows.length),
  careful: action(none, async (context) => {
    await post('/careful', context, { 'Idempotency-Key': context.runId });
    await context.signToken({ subject: 'ada' });
    await context.call('markPaid', {});
  }),
  careless: action(none, async (context) => void (await post('/careless?key=secret', context))),
  sdk: action(none, async () => void (await send({ path: '/sdk', headers: { 'Idempotency-Key': Math.random() } }))),
  declined: action(none, async () => reject('Declined')),
  awaited: action(none, async (context) => void (await post('/awaited', context))),
  about: route('POST /about', async ({ tenantId, call }) => {
    // Without the drill's guard, this name would lead to the test's own provider.
    const { message } = await send({ hostname: 'provider.invalid', family: 4, lookup: (_, __, found) => found(null, '127.0.0.1', 4) });
    return Response.json({ tenantId, paid: await call('paid', {}), SHELL_KEY, seesShellFiles: existsSync('package.json'), message });
  }, { public: true }),
}, { edition: '0.6' });
export default app;
export const crons = defineCrons(app, { nightly: { cron: '0 ${(new Date().getUTCHours() + 12) % 24} * * *', mutation: 'idle', input: {} } });
`;

const { path: directory, remove } = temporaryDirectory();
const context = { directory, env: {} };
const received: Record<string, { runId: string; attempt: number; pid: number }[]> = {};
const provider = createServer(async (incoming, response) => {
  const body = await json(incoming);
  (received[incoming.url] ??= []).push(body);
  response.end();
});
let rig: Rig;
let scratch: ApplicationStage;

async function send(stage: ApplicationStage, line: string, token = stage.visitorToken?.()): Promise<string> {
  const [method, path] = line.split(' ');
  const headers = {
    ...stage.headers,
    ...(token && { authorization: `Bearer ${token}` }),
    'content-type': 'application/json',
  };
  const sent = request(stage.endpoints[0].replace('ws', 'http') + path, { method, headers, ca: stage.access.tls.ca() });
  return text((await once(sent.end(method === 'POST' ? '{}' : undefined), 'response'))[0]);
}

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  for (const folder of ['server', 'web/dist']) mkdirSync(join(directory, folder), { recursive: true });
  writeFileSync(join(directory, 'server/app.ts'), app);
  writeFileSync(join(directory, 'web/dist/index.html'), 'home');
  const secretsFile = join(directory, 'secrets.env');
  writeFileSync(secretsFile, 'PAY_KEY="its value"\n');
  vi.stubEnv('SHELL_KEY', 'of production');
  const setup = withApplication(
    { settings: { secretsFile } },
    { PROVIDER: `http://127.0.0.1:${provider.address().port}` },
  );
  rig = await Rig.create(setup, { bin, nodes: 1, secure: true, directory: join(directory, 'scratch') });
  rig.cluster.startAll();
  await rig.cluster.primary();
  scratch = await openStage({ project: await drillProject(context, {}, undefined), cluster: rig.cluster, rig });
}, 120_000);

afterAll(async () => {
  await scratch?.close();
  await rig?.close();
  provider.close();
  remove();
});

test("a scratch cluster serves the project, without the shell's secrets or other hosts", async () => {
  expect(await send(scratch, 'GET /')).toBe('home');
  expect(JSON.parse(await send(scratch, 'POST /about'))).toMatchObject({
    tenantId: scratch.tenantId,
    SHELL_KEY: null,
    seesShellFiles: false,
    message: expect.stringContaining('does not connect to provider.invalid'),
  });
});

test('it repeats started actions as a failover would, and names the work that fails', async () => {
  const token = await scratch.token({ subject: 'ada' });
  for (const name of ['begin', 'awaited'])
    expect(JSON.parse(await send(scratch, `POST /v1/call/${name}?tenantId=${scratch.tenantId}`, token))).toMatchObject({
      ok: true,
    });
  await scratch.settle();
  const { repeats, leads, problems, totals } = scratch.work();

  const [{ runId, pid }, repeat] = received['/careful'];
  expect(received['/careful']).toMatchObject([1, 2, 3].map((attempt) => ({ runId, attempt })));
  expect(repeat.pid).not.toBe(pid);
  expect(repeats.filter((each) => each.runId === runId).map(({ before }) => before)).toEqual(['markPaid', null]);
  expect(JSON.parse(await send(scratch, 'POST /about')).paid).toBe(1);
  expect(received['/awaited']).toHaveLength(1);

  expect(leads.toSorted()).toEqual([
    expect.stringMatching(/"careless".* POST \S+\/careless again without an Idempotency-Key/),
    expect.stringMatching(/"sdk".* POST \S+\/sdk again with another Idempotency-Key/),
  ]);
  expect(problems.toSorted()).toEqual([
    expect.stringMatching(/"declined" failed.*Declined/),
    expect.stringMatching(/"refused:\*" failed, such as refused:1/),
  ]);
  expect(Object.fromEntries(totals.map((each) => [each.name, each]))).toMatchObject({
    careful: { finished: 1, later: 1, repeats: 2 },
    'soon:*': { finished: 1 },
    'kimberlite.cron:nightly': { later: 1 },
  });
}, 120_000);

test('a running cluster keeps its release and tenants', async () => {
  const { cluster } = rig;
  writeFileSync(join(directory, 'server/app.ts'), 'a change that has not been deployed');
  const flags = { cluster: 'scratch/credentials' };
  const project = await drillProject(context, flags, { urls: cluster.endpoints, ...cluster.access });
  const reach = project.served.reach.join('\n');
  for (const name of ['careless', 'POST /about', 'nightly', 'PAY_KEY']) expect(reach).toContain(name);
  expect(reach).not.toContain('its value');

  const stage = await openStage({ project, cluster });
  expect(stage.release).toBe(scratch.release);
  expect(JSON.parse(await send(stage, 'POST /about'))).toMatchObject({ tenantId: stage.tenantId, paid: 0 });
  await stage.settle();
  expect(stage.work()).toMatchObject({ problems: [], totals: [{ name: 'kimberlite.cron:nightly' }] });
  await stage.close();
  const { rows } = await (await rig.connect()).query({ tenantId: 0, table: '$tenants' });
  expect(rows).toMatchObject([{ tenantId: scratch.tenantId }]);
});

test("without the signing key, users never borrow the operator's token", async () => {
  const { endpoints: urls, access } = rig.cluster;
  await expect(drillProject(context, {}, { urls, ...access })).rejects.toThrow('closed to visitors');
});
