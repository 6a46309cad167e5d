import { once } from 'node:events';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { action, defineFunctions, mutation, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// Clients that have reached a cluster which they no longer need.

let pause = async () => {};
const functions = defineFunctions({
  store: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id }), { role: 'internal' }),
  job: action(z.int(), async ({ call }, id) => {
    await pause();
    await call('store', id);
  }),
});

let [a, b, admin] = [];

async function startInFleet(settings = {}) {
  const cluster = await SecureCluster.format(1);
  Object.assign(cluster, { authority: a.authority, ca: a.ca, signingKey: a.signingKey, functions });
  cluster.write('ca.pem', a.ca);
  cluster.write('auth-keys.pem', a.signingKey.publicKey);
  cluster.install(0, await cluster.issue());
  await cluster.restart(0, settings);
  return cluster;
}

beforeAll(async () => {
  a = await SecureCluster.format(1);
  a.functions = functions;
  await a.restart(0);
  b = await startInFleet();
  await Promise.all([a.settled(), b.settled()]);
  const db = await a.connect();
  await Promise.all([1, 2, 3].map((tenantId) => createNotes(db, tenantId)));
  admin = await a.token();
  a.write('admin.token', admin);
});
afterAll(() => Promise.all([a.close(), b.close()]));

async function tenant(at, ...args) {
  const access = ['--ca', a.path('ca.pem'), '--token-file', a.path('admin.token')];
  const result = await run(['tenant', ...args, '--endpoints', at.endpoint(), ...access]);
  expect(result, JSON.stringify(result)).toMatchObject({ code: 0 });
}
const move = (id, from, to) => tenant(from, 'move', id, '--to', to.endpoint(), '--skip-check', 'origins');

async function post(path, input) {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${admin}` };
  const request = https.request(a.endpoint(0, 'https') + path, { method: 'POST', headers, ca: a.ca });
  const [response] = await once(request.end(JSON.stringify(input)), 'response');
  return JSON.parse(await text(response));
}

test("a node's own clients return with their tenant, without asking the other cluster", async () => {
  const both = async (id) => [
    await post('/v1/call/job?tenantId=1', id),
    await post('/v1/query', { tenantId: 1, table: 'notes', where: { id } }),
  ];
  pause = () => move('1', a, b);
  expect(await both(1)).toMatchObject([{ ok: true }, { rows: [{ id: 1 }] }]);
  pause = async () => {};
  await move('1', b, a);
  await tenant(b, 'forget', '1');
  expect(await both(2)).toMatchObject([{ ok: true }, { rows: [{ id: 2 }] }]);
});

test("a cluster that has refused the token does not end the watches of the client's other tenants", async () => {
  await move('2', a, b);
  const db = await a.connect({ token: await a.token({ audience: a.id }) });
  await expect(db.query({ tenantId: 2, table: 'notes' })).rejects.toMatchObject({ code: 'Unauthenticated' });
  const notes = db.tenant(3).table('notes');
  await sleep(1_100);
  for (let id = 1; id <= 10; id++) {
    const { position } = await notes.insert({ id });
    await sleep(100);
    const changes = notes.watch({ from: position - 1 })[Symbol.asyncIterator]();
    expect((await changes.next()).value.after).toMatchObject({ id });
    await changes.return();
  }
});

test("a revoked token stays revoked, and the target's own user of that name is unaffected", async () => {
  const [atA, atB] = await Promise.all([a.connect(), b.connect()]);
  await Promise.all([createNotes(atA, 4), createNotes(atB, 5)]);
  const users = ['ada', 'bob', 'cai'].flatMap((subject) => [4, 5].map((tenantId) => ({ subject, tenantId })));
  const tokens = await Promise.all(users.map((user) => a.token({ role: 'read', ...user })));
  const access = ['--endpoints', a.endpoint(), '--ca', a.path('ca.pem'), '--token-file', a.path('admin.token')];
  for (const flags of [['ada'], ['bob', '--tenant', '4'], ['cai', '--tenant', '3']])
    expect(await run(['token', 'revoke', '--subject', ...flags, ...access])).toMatchObject({ code: 0 });
  await move('4', a, b);
  const logins = tokens.map((token) =>
    b.connect({ token }).then(
      () => 'ok',
      ({ code }) => code,
    ),
  );
  expect(await Promise.all(logins)).toEqual(['Unauthenticated', 'ok', 'Unauthenticated', 'ok', 'ok', 'ok']);
  const { rows } = await atB.query({ tenantId: 0, table: '$revocations' });
  expect(rows.map(({ kind }) => kind)).toEqual(['subjectHash', 'subjectHash']);
});

test('a target under protocol 4 takes revoked subjects by name, but no tenant that has hashed ones or sign-outs', async () => {
  const old = await startInFleet({ protocolVersionMax: '4' });
  onTestFinished(() => old.close());
  await until('it has upgraded', async () => (await old.status()).replicas[0].versionInForce === 4);
  const db = await a.connect();
  await Promise.all([6, 7, 18].map((tenantId) => createNotes(db, tenantId)));
  const token = await a.token({ role: 'read', subject: 'dan', tenantId: 6 });
  await db.exec({ type: 'RevokeTokens', subject: 'dan' });
  await db.exec({ type: 'RevokeTokens', subject: 'eve', forTenant: 7 });
  await move('6', a, old);
  await expect(old.connect({ token })).rejects.toMatchObject({ code: 'Unauthenticated' });
  await expect(move('7', a, old)).rejects.toThrow('the revocations of tenant 7 need 5');
  await db.exec({ type: 'SignOut', tenantId: 18, subject: 'fay' });
  await expect(move('18', a, old)).rejects.toThrow('the revocations of tenant 18 need 5');
});

test('a token that is limited to tables follows', async () => {
  const db = await a.connect({ token: await a.token({ role: 'read', tenantId: 2, tables: ['notes'] }) });
  expect((await db.query({ tenantId: 2, table: 'notes' })).rows).toEqual([]);
});
