import { once } from 'node:events';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createAuthority } from '@kimberlite/auth/certificates';
import { action, defineFunctions, mutation, query, route, z } from '@kimberlite/functions';
import { connectFunctions } from '@kimberlite/client/functions';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/cli/test/harness.ts';
import { randomId } from '../../support/nodes.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// HTTP callers and actions that keep using the old cluster. Tenant 1 moves in the first test, and tenant 2 stays.

/** The handlers that have reached their pause. They run in this process. */
const paused = new Map<string, () => void>();
const pause = (name: string) => new Promise<void>((resolve) => paused.set(name, resolve));
const attempts = [];

const note = z.object({ id: z.int() });
const insert = ({ tx, caller }, { id }) => void tx.table('notes').insert({ id, text: `${caller.id} ${caller.role}` });
const functionsOf = (cluster: string) =>
  defineFunctions({
    add: mutation(note, insert),
    store: mutation(note, insert, { role: 'internal' }),
    who: query(z.object({}), ({ caller, tenantId }) => [caller.role, tenantId], { public: true }),
    where: action(z.object({}), () => cluster),
    slow: action(note, async ({ call }, { id }) => {
      await call('store', { id });
      await pause('slow');
      await call('store', { id: id + 1 });
      const denied = await call('store', { id: id + 2 }, { token: null }).catch((error) => error.code);
      return [cluster, denied, await call('who', {}, { token: null })];
    }),
    start: mutation(note, ({ tx }, input) => tx.start('job', input, { attempts: 1 })),
    job: action(note, async ({ call }, { id }) => {
      attempts.push([id, cluster]);
      await call('store', { id });
      if (!paused.has(`job ${id}`)) await pause(`job ${id}`);
      await call('store', { id: id + 1 }).catch(() => {});
    }),
    hook: route(
      'POST /hook',
      async ({ call, tenantId, origin }, request) => {
        const body = await request.text();
        if (body === '"wait"') await pause('hook').then(() => call('store', { id: 20 }));
        const headers = Object.fromEntries(request.headers);
        const seen = { cluster, tenantId, body, url: request.url, headers, siteOrigin: origin };
        return Response.json(seen, {
          status: 201,
          headers: [
            ['set-cookie', 'a=1'],
            ['set-cookie', 'b=2'],
          ],
        });
      },
      { public: true },
    ),
  });

let [a, b, atA, atB, admin, ada] = [];

beforeAll(async () => {
  a = await SecureCluster.format(1);
  a.functions = functionsOf('a');
  await a.restart(0, { publicTenants: ['1'], trustedProxies: ['127.0.0.1'], allowedOrigins: ['https://app.example'] });
  b = await SecureCluster.format(1);
  Object.assign(b, { authority: a.authority, ca: a.ca, signingKey: a.signingKey, functions: functionsOf('b') });
  b.write('ca.pem', a.ca);
  b.write('auth-keys.pem', a.signingKey.publicKey);
  b.install(0, await b.issue());
  await b.restart(0, { publicTenants: ['9', '1'], visitorConnections: '1' });
  await Promise.all([a.settled(), b.settled()]);
  [atA, atB] = await Promise.all([a.connect(), b.connect()]);
  await Promise.all([createNotes(atA, 1), createNotes(atA, 2)]);
  [admin, ada] = await Promise.all([a.token(), a.token({ subject: 'ada', role: 'call', tenantId: 1 })]);
  a.write('admin.token', admin);
});
afterAll(() => Promise.all([a.close(), b.close()]));

async function post(path, input, token = admin, more = {}) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }), ...more };
  const request = https.request(a.endpoint(0, 'https') + path, { method: 'POST', headers, ca: a.ca });
  const [response] = await once(request.end(JSON.stringify(input)), 'response');
  return { status: response.statusCode, headers: response.headers, body: JSON.parse(await text(response)) };
}

const put = (id, tenantId = 1) => ({ type: 'Insert', tenantId, table: 'notes', row: { id } });
const rows = async (db, tenantId, table, where = {}) => (await db.query({ tenantId, table, where })).rows;
const key = (name) => ({ 'idempotency-key': name });
const named = () => ({ 'kimberlite-endpoints': b.endpoint(0, 'https') });

test('requests, actions and routes that run during the move complete, once and in order', async () => {
  await post('/v1/exec', [put(1), put(2)], admin, key('array'));
  await post('/v1/call/add', { id: 3 }, ada, key('call'));
  await post('/v1/call/start', { id: 30 }, ada);
  const [slow, hook] = [post('/v1/call/slow', { id: 10 }, ada), post('/hook', 'wait', null)];
  await until('the handlers have paused', () => paused.size === 3);
  let [isMoving, id] = [true, 1000];
  const repeat = async (send) => {
    const answers = [];
    for (let more = 2; more > 0; more -= Number(!isMoving)) answers.push(await send());
    return answers;
  };
  const load = Promise.all([
    repeat(() => post('/v1/exec', [put(id++), put(id++), put(id++)], admin, key(randomId()))),
    repeat(() => post('/v1/call/add?tenantId=1', { id: id++ })),
  ]);
  const access = ['--ca', a.path('ca.pem'), '--token-file', a.path('admin.token')];
  const moved = await run([
    'tenant',
    'move',
    '1',
    '--endpoints',
    a.endpoint(),
    '--to',
    b.endpoint(),
    '--skip-check',
    'origins',
    ...access,
  ]);
  isMoving = false;
  expect(moved, JSON.stringify(moved)).toMatchObject({ code: 0 });
  for (const answers of await load) {
    expect(answers.filter(({ status }) => status !== 200)).toEqual([]);
    const positions = answers.flatMap(({ body }) => body).map(({ position }) => position);
    expect(positions).toEqual(positions.toSorted((x, y) => x - y));
  }
  const written = await atB.query({ tenantId: 1, table: 'notes', where: { id: { gte: 1000 } }, limit: 10_000 });
  expect(written.rows).toHaveLength(id - 1000);
  for (const name of ['slow', 'hook']) paused.get(name)();
  expect((await slow).body).toMatchObject({ result: ['a', 'Unauthenticated', ['visitor', 1]] });
  expect((await hook).body).toMatchObject({ cluster: 'a' });
  expect(await rows(atB, 1, 'notes', { id: { gte: 10, lte: 20 } })).toEqual([
    { id: 10, text: 'ada call' },
    { id: 11, text: 'ada call' },
    { id: 20, text: expect.stringContaining('visitor') },
  ]);
});

test('keys stay valid, and answers name the new endpoints', async () => {
  const [replay, headers] = [{ isReplay: true }, named()];
  expect(await post('/v1/exec', [put(1), put(2)], admin, key('array'))).toMatchObject({
    headers,
    body: [replay, replay],
  });
  expect(await post('/v1/call/add', { id: 3 }, ada, key('call'))).toMatchObject({ headers, body: replay });
  const read = await post('/v1/query', { tenantId: 1, table: 'notes', limit: 1 });
  expect(read).toMatchObject({ headers, body: { rows: [{ id: 1 }] } });
  expect((await post(`/v1/call/who?atLeast=${read.body.position}`, {}, ada)).body.result).toEqual(['call', 1]);
  const mixed = await post('/v1/exec', [put(4), put(4, 2), put(5)]);
  expect([mixed.status, mixed.headers['kimberlite-endpoints']]).toEqual([200, undefined]);
  expect(mixed.body[0].timestamp).toBeLessThan(mixed.body[1].timestamp);
  expect((await post('/v1/exec', { type: 'DeleteTenant', tenantId: 1 })).status).toBe(410);
});

test('new actions and routes run in the new cluster, as their callers sent them', async () => {
  expect(await post('/v1/call/where', {}, ada)).toMatchObject({ headers: named(), body: { result: 'b' } });
  const client = await connectFunctions({ endpoints: a.endpoints(), tls: { ca: a.ca }, token: ada, tenantId: 1 });
  a.clients.push(client);
  expect(await client.api.where({})).toMatchObject({ result: 'b' });
  const origin = 'https://app.example';
  const hook = await post('/hook?x=%20', 'signed', 'secret', { origin });
  expect(hook).toMatchObject({
    status: 201,
    headers: { ...named(), 'set-cookie': ['a=1', 'b=2'], 'access-control-allow-origin': origin },
    body: {
      cluster: 'b',
      tenantId: 1,
      body: '"signed"',
      url: `${a.endpoint(0, 'https')}/hook?x=%20`,
      headers: { origin, authorization: 'Bearer secret' },
      siteOrigin: a.endpoint(0, 'https'),
    },
  });
  expect(hook.body.headers).not.toHaveProperty('kimberlite-node');
});

test("a caller cannot choose the site's origin of a forwarded route", async () => {
  const claim = { hops: 1, url: 'https://other.example/hook', siteOrigin: 'https://other.example' };
  const headers = { 'kimberlite-forwarded': Buffer.from(JSON.stringify(claim)).toString('base64url') };
  expect((await post('/hook', 'signed', null, headers)).body.siteOrigin).toBe(a.endpoint(0, 'https'));
});

test("the new cluster applies its revocations, and its limits to each visitor's own address", async () => {
  const bob = await a.token({ subject: 'bob', role: 'call', tenantId: 1 });
  await atB.exec({ type: 'RevokeTokens', subject: 'bob' });
  for (const name of ['who', 'where']) expect((await post(`/v1/call/${name}`, {}, bob)).status).toBe(401);
  const from = (host) => ({ 'x-forwarded-for': `192.0.2.${host}` });
  paused.delete('hook');
  const held = post('/hook', 'wait', null, from(1));
  await until('the route has paused', () => paused.has('hook'));
  expect((await post('/v1/call/who', {}, null, from(1))).status).toBe(429);
  expect((await post('/v1/call/who', {}, null, from(2))).body.result).toEqual(['visitor', 1]);
  paused.get('hook')();
  await held;
});

test('a freeze answers 423, and a started action keeps its only attempt', async () => {
  await post('/v1/call/start?tenantId=2', { id: 40 });
  await until('the action has paused', () => paused.has('job 40'));
  await atA.exec({ type: 'FreezeTenant', tenantId: 2, frozen: true });
  expect((await post('/v1/exec', put(6, 2))).status).toBe(423);
  expect((await post('/v1/call/add?tenantId=2', { id: 6 })).status).toBe(423);
  paused.get('job 40')();
  await until('the attempt has ended', async () => (await rows(atA, 2, '$actions'))[0]?.state !== 'running');
  expect(await rows(atA, 2, '$actions')).toMatchObject([{ state: 'pending', failures: 0 }]);
  await atA.exec({ type: 'FreezeTenant', tenantId: 2, frozen: false });
  await until('it has finished', async () => (await rows(atA, 2, 'notes', { id: 41 })).length === 1);
});

test('a watch from a position of the other cluster gets Resync', async () => {
  const { position } = await atB.query({ tenantId: 1, table: 'notes', limit: 1 });
  await expect(atA.tenant(2).watch({ from: position })[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    code: 'Resync',
  });
});

test('an import raises the positions of the tenant that it creates', async () => {
  const access = ['--ca', a.path('ca.pem'), '--token-file', a.path('admin.token')];
  const { position } = await atB.query({ tenantId: 1, table: 'notes', limit: 1 });
  const stdin = JSON.stringify({ type: 'CreateTenant', tenantId: 3, name: 'imported' });
  expect(await run(['import', '-', '--endpoints', a.endpoint(), ...access], { stdin })).toMatchObject({ code: 0 });
  expect((await atA.query({ tenantId: 3, table: '$tables' })).position).toBeGreaterThan(position);
});

test('a started action that ran at the switch finishes in the new cluster, without repeating its insert', async () => {
  await until('it has finished', async () => (await rows(atB, 1, '$actions')).length === 0);
  expect(attempts.filter(([id]) => id === 30)).toEqual([
    [30, 'a'],
    [30, 'b'],
  ]);
  expect(await rows(atB, 1, 'notes', { id: { in: [30, 31] } })).toHaveLength(2);
});

test("a revocation that waits for a fence does not delay its token's other commands", async () => {
  const move = { type: 'MoveTenant', tenantId: 50, move: randomId() };
  await createNotes(atA, 50);
  await atA.exec({ ...move, step: 'begin', cluster: b.id, endpoints: b.endpoints() });
  await atA.exec({ ...move, step: 'fence', forMs: 5_000 });
  const revoked = post('/v1/exec', { type: 'RevokeTokens', subject: 'eve' });
  await sleep(200);
  expect((await post('/v1/exec', put(50, 2))).status).toBe(200);
  expect(await Promise.race([revoked, sleep(50, 'waiting')])).toBe('waiting');
  await atA.exec({ ...move, step: 'cancel' });
  expect((await revoked).status).toBe(200);
});

test('an unfinished move, or an unreachable or untrusted cluster, gives 503 with the endpoints', async () => {
  const expectRefusal = async (reason) => {
    const error = { code: 'TenantMoved', outcome: 'not-applied', message: expect.stringMatching(reason) };
    expect(await post('/v1/call/add?timeoutMs=300', { id: 7 }, ada)).toMatchObject({ status: 503, body: { error } });
  };
  await atB.exec({ type: 'DeleteTenant', tenantId: 1 });
  await atB.exec({
    type: 'MoveTenant',
    tenantId: 1,
    move: randomId(),
    step: 'receive',
    cluster: a.id,
    endpoints: a.endpoints(),
  });
  await expectRefusal(/has not finished/);

  await b.nodes[0].stop();
  const waiting = post('/v1/exec?timeoutMs=1500', put(7));
  const read = await post('/v1/query?timeoutMs=300', { tenantId: 1, table: 'notes' });
  const failed = { error: { message: expect.stringContaining(b.endpoint()) } };
  expect(read).toMatchObject({ status: 503, headers: named(), body: failed });
  expect((await post('/v1/exec', put(7, 2))).status).toBe(200);
  expect(await waiting).toMatchObject({ status: 503, headers: named(), body: [failed] });
  await expectRefusal(new RegExp(`${b.endpoint()}.*ECONNREFUSED`));

  b.authority = await createAuthority({ name: 'other' });
  b.write('ca.pem', b.authority.cert);
  b.install(0, await b.issue());
  await b.restart(0, { tlsMode: 'allow' });
  await expectRefusal(/certificate/);
  const [{ move }] = await rows(atA, 0, '$moves');
  await atA.exec({ type: 'MoveTenant', tenantId: 1, move, step: 'redirect', endpoints: b.endpoints('ws') });
  await expectRefusal(/does not use TLS/);
});
