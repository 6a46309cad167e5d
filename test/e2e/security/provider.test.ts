import { existsSync, readdirSync, rmSync } from 'node:fs';
import { action, defineFunctions, mutation, z } from '@kimberlite/functions';
import { startNode } from '@kimberlite/node';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { MockProvider } from '../../../packages/auth/test/mock-provider.ts';
import { cliInProcess } from '../../support/cli.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

let mock;
let cluster;
let settings;
beforeAll(async () => {
  mock = await MockProvider.start();
  settings = {
    authJwksUrl: mock.url,
    authIssuer: mock.issuer,
    authAudience: 'web',
    authAudienceClaim: 'client_id',
    authRoleClaim: 'cognito:groups',
    authRoles: ['editors=write'],
    authTenantClaim: 'cognito:groups',
    authTenants: ['tenant-*=*'],
  };
  cluster = await SecureCluster.format(1);
  const { token } = cluster;
  cluster.token = (options) => token({ audience: cluster.id, ...options });
  await cluster.restart(0, settings);
  await cluster.settled();
  const admin = await cluster.connect();
  for (const tenantId of [1, 2]) await createNotes(admin, tenantId);
  await admin.close();
}, 60_000);
afterAll(async () => {
  await cluster.close();
  mock.close();
});

const tokenFor = (tenantId, claims = {}) =>
  mock.token({ aud: undefined, client_id: 'web', 'cognito:groups': ['editors', `tenant-${tenantId}`], ...claims });
const notes = (db, tenantId) => db.tenant(tenantId).table('notes');
const metrics = async () => (await cluster.http('GET', '/metrics')).body;
const warns = (code) => until(code, async () => (await metrics()).includes(`kimberlite_warning{code="${code}"} 1`));

test('a node fetches and saves the keys before any login, and restarts on them during an outage', async () => {
  await until('the keys are saved', () => existsSync(cluster.path('data-0/provider-keys.json')));
  mock.status = 503;
  await cluster.restart(0, settings);
  const db = await cluster.connect({ token: await tokenFor(1) });
  await notes(db, 1).insert({ id: 1 });
  await db.close();
  await warns('provider-keys-stale');
  expect(await metrics()).toMatch(/^kimberlite_provider_key_fetch_failures_total [1-9]/m);
  expect(await metrics()).toMatch(/^kimberlite_provider_keys_expiry_timestamp_seconds \d{10}/m);
  await until('it is logged', () => cluster.log.some(({ code }) => code === 'provider-keys-stale'));

  await cluster.restart(0, { ...settings, authJwksUrl: `${mock.url}/other` });
  await warns('provider-keys-missing');
  expect((await cluster.http('GET', '/endpoints', await tokenFor(1))).status).toBe(503);
  mock.status = 200;
  await until('the node retries', async () => !(await metrics()).includes('provider-keys-'));
});

test('a user who switches between mapped tenants reaches only the current one, and loses no write', async () => {
  let [tenantId, turn] = [1, 0];
  const db = await cluster.connect({ token: () => tokenFor(tenantId, { jti: `switch-${turn}` }) });
  const admin = await cluster.connect();
  for (const next of [2, 1, 2]) {
    await notes(db, tenantId).insert({ id: 10 + turn });
    await expect(notes(db, next).get({ id: 1 })).rejects.toMatchObject({ code: 'PermissionDenied' });
    cluster.write('old.token', await tokenFor(tenantId, { jti: `switch-${turn}` }));
    [tenantId, turn] = [next, turn + 1];
    const line = `token revoke --file old.token --endpoints ${cluster.endpoint()} --ca ca.pem`;
    const env = { KIMBERLITE_TOKEN: await cluster.token() };
    expect(await cliInProcess(line.split(' '), { directory: cluster.directory.path, env })).toMatchObject({ code: 0 });
  }
  const found = await Promise.all([1, 2, 1].map((id, i) => notes(admin, id).get({ id: 10 + i })));
  expect(found).toMatchObject([{ id: 10 }, { id: 11 }, { id: 12 }]);
});

test('the CLI lists, exports and imports with a mapped token', async () => {
  const env = { KIMBERLITE_TOKEN: await tokenFor(2) };
  const cli = (line, stdin) =>
    cliInProcess(`${line} --tenant 2 --endpoints ${cluster.endpoint()} --ca ca.pem`.split(' '), {
      directory: cluster.directory.path,
      env,
      stdin,
    });
  expect(await cli('import - --table notes --format csv', 'id,text\n99,imported\n')).toMatchObject({ code: 0 });
  expect(await cli('tables')).toMatchObject({ code: 0, out: expect.stringContaining('notes') });
  expect(await cli('export')).toMatchObject({ code: 0, out: expect.stringContaining('imported') });
});

test('`read+call` reads tables and calls functions, but writes no table', async () => {
  const own = await SecureCluster.format(1);
  onTestFinished(() => own.close());
  const { token } = own;
  own.token = (options) => token({ audience: own.id, ...options });
  own.functions = defineFunctions({
    add: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id })),
    addLater: action(z.int(), ({ call }, id) => call('add', id)),
  });
  await own.restart(0, { ...settings, authRoles: ['viewers=read', 'agents=read+call'] });
  await own.settled();
  await createNotes(await own.connect(), 1);
  const as = async (group: string) =>
    own.connect({ token: await tokenFor(1, { 'cognito:groups': [group, 'tenant-1'] }) });
  const [viewer, agent] = [await as('viewers'), await as('agents')];
  for (const [id, name] of ['add', 'addLater'].entries()) {
    await expect(viewer.tenant(1).functions()[name](id)).rejects.toMatchObject({ code: 'PermissionDenied' });
    await agent.tenant(1).functions()[name](id);
    expect(await notes(agent, 1).get({ id })).toMatchObject({ id });
  }
  await expect(notes(agent, 1).insert({ id: 9 })).rejects.toMatchObject({ code: 'PermissionDenied' });
});

test('a reload ends the connections of a withdrawn key', async () => {
  const db = await cluster.connect({ token: await tokenFor(1) });
  mock.published = ['b'];
  await cluster.nodes[0].reload();
  await expect(notes(db, 1).get({ id: 1 })).rejects.toMatchObject({ code: 'Unauthenticated' });
});

test('a start on an emptied directory leaves it empty for `recover`', async () => {
  await cluster.nodes[0].stop();
  const directory = cluster.path('data-0');
  for (const name of readdirSync(directory)) rmSync(`${directory}/${name}`);
  const node = await startNode({ config: cluster.config(0, settings), journal: { write: () => {} } });
  await Promise.all([node.failed, node.reload()]);
  await node.stop();
  expect(readdirSync(directory)).toEqual([]);
});
