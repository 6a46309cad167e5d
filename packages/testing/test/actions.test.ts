import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from '@kimberlite/client';
import { action, defineFunctions, defineTable, mutation, query, reject, route, z } from '@kimberlite/functions';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { startDatabase } from '../src/index.ts';

const notes = defineTable('notes', {
  columns: { id: { type: 'int', generated: 'id' }, text: 'text', by: 'text' },
  primaryKey: ['id'],
});

/** Each test supplies the handler. */
let handler;
const handle = (context, input) => handler(context, input);
const add = ({ tx, caller }, text) => tx.table(notes).insert({ text, by: caller.id }).row.id;

const app = defineFunctions({
  add: mutation(z.string(), add),
  reply: mutation(z.any(), (context) =>
    context.tx.table(notes).query().rows.length === 0 ? reject('NoNote') : add(context, 'reply'),
  ),
  addInternal: mutation(z.string(), add, { role: 'internal' }),
  list: query(z.any(), ({ tx }) =>
    tx
      .table(notes)
      .query()
      .rows.map(({ text, by }) => `${text} by ${by}`),
  ),
  begin: mutation(z.any(), ({ tx }, input) => tx.start('hidden', input, { attempts: 3, backoffMs: 60_000 }).runId),
  beginPaced: mutation(z.any(), ({ tx }) => tx.start('paced', null).runId),
  paced: action(z.any(), handle, { perSecond: 1 / 600, concurrency: 1 }),
  act: action(z.any(), handle),
  dated: action(z.object({ at: z.date() }), (_, { at }) => [at, 5n]),
  brief: action(z.any(), handle, { timeoutMs: 50 }),
  hidden: action(z.any(), handle, { role: 'internal' }),
  forAdmins: action(z.any(), handle, { role: 'admin' }),
  guarded: action.use(async ({ caller }) => (caller.id === 'ada' ? { user: 7 } : reject('NoAccount')))(z.any(), handle),
  web: route('ALL /web/*', handle, { public: true }),
  admin: route('POST /admin', handle, { role: 'admin' }),
});

let db, api;
let tenantId = 0;
const logged = [];
const apiOf = async (user) => (await db.connectAs({ role: 'call', tenantId, ...user })).tenant(tenantId).functions();
const send = (path, init) => fetch(`${db.url}${path}?tenantId=${tenantId}`, init);
const post = (path, body, headers) =>
  send(path, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: { 'content-type': 'application/json', ...headers },
  });

async function tokenOf(options) {
  handler = ({ signToken }) => signToken(options);
  return (await api.act()).result;
}

beforeAll(async () => {
  const allowedOrigins = ['https://shop.test'];
  db = await startDatabase({
    functions: app,
    allowedOrigins,
    onLog: (_level, _message, fields) => logged.push(fields),
  });
});
afterAll(() => db.close());
beforeEach(async () => {
  tenantId += 1;
  await db.createTenant({ tenantId, name: `tenant ${tenantId}` });
  await db.tenant(tenantId).migrate([notes]);
  api = db.tenant(tenantId).functions();
});

test("a node without authentication believes the subject of an identity provider's token", async () => {
  const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const tokenFor = (claims) => `${part({ alg: 'RS256' })}.${part({ iss: 'https://id.test/', ...claims })}.signature`;
  const [ada, bob] = [tokenFor({ sub: 'ada', iat: 1, exp: 2 }), tokenFor({ sub: 'bob' })];
  const client = await connect({ endpoints: [db.endpoint], token: ada });
  onTestFinished(() => client.close());
  const own = client.tenant(tenantId).functions();
  handler = ({ call }, text) => call('add', text);
  await own.add('connection');
  await own.add('call', { token: bob });
  await own.act('action');
  await post('/v1/call/add', 'http', { authorization: `Bearer ${bob}` });
  await post('/v1/call/add', 'no subject', { authorization: `Bearer ${tokenFor({})}` });
  expect(await api.list()).toEqual([
    'connection by ada',
    'call by bob',
    'action by ada',
    'http by bob',
    'no subject by anonymous',
  ]);
  handler = ({ caller }) => Response.json(caller);
  const seen = await (await post('/web/me', {}, { authorization: `Bearer ${ada}` })).json();
  expect(seen).toEqual({ id: 'ada', role: 'admin', issuer: 'https://id.test/' });
});

describe('an awaited action', () => {
  test('follows earlier calls, calls internal functions as its caller, and shows in live queries', async () => {
    const ada = await apiOf({ subject: 'ada' });
    handler = async ({ call }) => {
      const before = await call('list');
      await call('addInternal', 'b');
      return before;
    };
    const live = ada.list.live();
    onTestFinished(live.subscribe(() => {}));
    await vi.waitFor(() => expect(live.getSnapshot().status).toBe('ready'), 20_000);
    const [added, done] = await Promise.all([ada.add('a'), ada.act()]);
    expect(done).toMatchObject({ ok: true, result: ['a by ada'] });
    expect(done.position).toBeGreaterThan(added.position);
    expect(live.getSnapshot().value).toEqual(['a by ada', 'b by ada']);
  });

  test('has the position of a call that it has not awaited', async () => {
    const before = await api.add('a');
    handler = ({ call }) => void call('add', 'b');
    expect((await api.act()).position).toBeGreaterThan(before.position);
  });

  test('does not hold up later calls, and goes on after its caller has given up', async () => {
    let resume;
    handler = ({ call }) => new Promise((resolve) => (resume = resolve)).then(() => call('add', 'late'));
    const controller = new AbortController();
    const awaited = api.act(null, { signal: controller.signal });
    await api.add('early');
    await vi.waitFor(() => expect(resume).toBeDefined(), 20_000);
    controller.abort();
    await expect(awaited).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
    resume();
    await expect.poll(() => api.list(), { timeout: 20_000 }).toHaveLength(2);
    await expect(api.act(null, { timeoutMs: 200 })).rejects.toMatchObject({ code: 'Timeout' });
  });

  test('checks its input, and converts values for the SDK and for HTTP', async () => {
    const at = new Date(1000);
    expect((await api.dated({ at })).result).toEqual([at, 5n]);
    await expect(api.dated({ at: true })).rejects.toMatchObject({ code: 'InvalidCommand', fields: [{ path: 'at' }] });
    await expect(api.act('x'.repeat(1_100_000))).rejects.toMatchObject({ code: 'RequestTooLarge' });
    expect(await (await post('/v1/call/dated', { at })).json()).toMatchObject({
      ok: true,
      result: [at.toISOString(), '5'],
    });
    expect((await post('/v1/call/dated', {})).status).toBe(400);
  });

  test('rejects, also in a middleware, and tells only the log why it failed', async () => {
    const ada = await apiOf({ subject: 'ada' });
    handler = ({ user }) => reject('Declined', { user });
    expect(await ada.guarded()).toMatchObject({ ok: false, error: 'Declined', details: { user: 7 } });
    expect(await api.guarded()).toMatchObject({ ok: false, error: 'NoAccount' });
    handler = () => Promise.reject(new Error('PLANTED', { cause: new Error('refused') }));
    const error = await ada.act().catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'FunctionFailed', outcome: 'unknown', retryable: false });
    expect(error.message).not.toContain('PLANTED');
    expect(logged).toContainEqual(expect.objectContaining({ function: 'act', tenantId, error: 'PLANTED: refused' }));
    expect((await post('/v1/call/act', {})).status).toBe(500);
  });

  test.each([
    ['forAdmins', {}],
    ['act', { role: 'read' }],
    ['act', { tables: ['add'] }],
    ['act', { tenantId: 999 }],
  ])('%s is closed to %j', async (name, grant) => {
    handler = vi.fn();
    await expect((await apiOf({ subject: 'eve', ...grant }))[name]()).rejects.toMatchObject({
      code: 'PermissionDenied',
    });
    expect(handler).not.toHaveBeenCalled();
  });

  test('is closed to every client if it is internal', async () => {
    await expect(api.hidden()).rejects.toMatchObject({ code: 'PermissionDenied' });
    expect((await post('/v1/call/hidden', {})).status).toBe(403);
  });

  test('fails at its time limit, and can write nothing afterwards', async () => {
    let late;
    handler = ({ signal, call }) => (late = once(signal, 'abort').then(() => call('add', 'late')));
    await expect(api.brief()).rejects.toThrow('timeoutMs of 50');
    await vi.waitFor(() => expect(late).rejects.toMatchObject({ code: 'Aborted' }), 20_000);
    expect(await api.list()).toEqual([]);
  });

  test('commits once under an idempotency key', async () => {
    handler = async ({ call, runId }) => [runId, (await call('add', 'a')).result];
    const keyed = async (idempotencyKey) => (await api.act(null, { idempotencyKey })).result;
    expect(await keyed('one')).toEqual(await keyed('one'));
    await keyed('two');
    expect(await api.list()).toHaveLength(2);
  });

  test('signs tokens that have only the rights of a user of its tenant', async () => {
    const token = await tokenOf({ subject: 'ada' });
    const client = await connect({ endpoints: [db.endpoint], token });
    onTestFinished(() => client.close());
    await expect(client.tenant(tenantId).table('notes').query()).rejects.toMatchObject({ code: 'PermissionDenied' });
    await expect(tokenOf({ subject: 'ada', tenantId: 'all' })).rejects.toThrow('pass { subject }');
    handler = ({ caller }) => caller.id;
    expect((await api.act(null, { token })).result).toBe('ada');
    await expect(api.act(null, { token: null })).rejects.toMatchObject({ code: 'Unauthenticated' });
    await expect(db.tenant(1).functions().act(null, { token })).rejects.toMatchObject({ code: 'PermissionDenied' });
  });

  test('waits for a place if there are more than run at once', async () => {
    handler = (_, i) => i;
    const inputs = Array.from({ length: 1200 }, (_, i) => i);
    expect(await Promise.all(inputs.map(async (i) => (await api.act(i)).result))).toEqual(inputs);
  });
});

describe('retryRejected', () => {
  const options = { idempotencyKey: 'k', retryRejected: true };
  const replies = async () => (await api.list()).filter((text) => text.startsWith('reply'));
  const overHttp = (name, value = 'true') =>
    fetch(`${db.url}/v1/call/${name}?tenantId=${tenantId}&retryRejected=${value}`, {
      method: 'POST',
      headers: { 'idempotency-key': 'k', 'content-type': 'application/json' },
    });

  test.each([
    ['the SDK', () => api.reply(null, options)],
    ['HTTP', () => overHttp('reply')],
    ['a route', () => send('/web/hook')],
  ])('lets a rejected call from %s commit later, and once', async (_, deliver) => {
    handler = async ({ call }) => new Response(null, { status: (await call('reply', null, options)).ok ? 200 : 409 });
    expect((await deliver()).ok).toBe(false);
    await api.add('first');
    expect([(await deliver()).ok, (await deliver()).ok]).toEqual([true, true]);
    expect(await replies()).toHaveLength(1);
  });

  test('commits once if an attempt has repeated a rejected call', async () => {
    const outcomes = [];
    handler = async ({ call, attempt }) => {
      const reply = async () => outcomes.push((await call('reply', null, { retryRejected: true })).ok);
      await reply();
      if (attempt > 1) return;
      await call('add', 'first');
      await reply();
      throw new Error('not yet');
    };
    await api.begin();
    await db.settleActions();
    await db.advanceTime(60_000);
    expect(outcomes).toEqual([false, true, true]);
    expect(await replies()).toHaveLength(1);
  });

  test('is refused for an action, and unless it is a boolean', async () => {
    handler = vi.fn();
    await expect(api.act(null, options)).rejects.toThrow('is not an option for an action');
    await expect(api.reply(null, { ...options, retryRejected: 'no' })).rejects.toThrow('retryRejected');
    expect([(await overHttp('act')).status, (await overHttp('reply', 'yes')).status]).toEqual([400, 400]);
    expect(handler).not.toHaveBeenCalled();
  });
});

describe('a started action', () => {
  test('is retried under one id, and its calls commit once', async () => {
    const attempts = [];
    handler = async ({ call, runId, attempt }) => {
      attempts.push([runId, attempt]);
      await Promise.all([call('add', 'twice'), call('add', 'twice')]);
      await call('add', `attempt ${attempt}`, { idempotencyKey: runId });
      if (attempt < 3) throw new Error('not yet');
    };
    const { result: runId } = await (await apiOf({ subject: 'ada' })).begin();
    await db.settleActions();
    expect(attempts).toEqual([[runId, 1]]);
    await db.advanceTime(60_000);
    expect(attempts).toHaveLength(2);
    await db.advanceTime(120_000);
    expect(attempts).toEqual([1, 2, 3].map((attempt) => [runId, attempt]));
    expect(await api.list()).toEqual(['twice by ada', 'twice by ada', 'attempt 1 by ada']);
    expect((await db.tenant(tenantId).table('$actions').query()).rows).toEqual([]);
  });

  test("follows its perSecond in the test's time", async () => {
    handler = vi.fn();
    for (let i = 0; i < 4; i++) await api.beginPaced();
    for (const [ms, calls] of [
      [0, 1],
      [1_200_000, 3],
      [600_000, 4],
    ]) {
      await db.advanceTime(ms);
      expect(handler).toHaveBeenCalledTimes(calls);
    }
  });

  test.each([{ concurrency: 0 }, { concurrency: 1.5 }, { perSecond: 0 }, { perSecond: '5' }])(
    'cannot have %o',
    (options) => {
      expect(() => action(z.any(), handle, options)).toThrow('of at least');
    },
  );

  test('is not retried after a rejection', async () => {
    handler = () => reject('Bounced');
    await api.begin();
    await db.settleActions();
    const { rows } = await db.tenant(tenantId).table('$actions').query();
    expect(rows).toMatchObject([{ state: 'failed', lastError: expect.stringContaining('Bounced') }]);
  });
});

describe('a route', () => {
  const digest = (bytes) => createHash('sha256').update(new Uint8Array(bytes)).digest('hex');

  test('gets the raw request, and frames its own response', async () => {
    handler = async ({ params }, request) => {
      const seen = [request.method, request.url, request.headers.get('authorization'), params['*']].join(' ');
      const headers = [
        ['seen', seen],
        ['set-cookie', 'a=1'],
        ['set-cookie', 'b=2'],
        ['content-length', '1'],
      ];
      return new Response(await request.arrayBuffer(), { status: 201, headers });
    };
    const body = randomBytes(1_500_000);
    const response = await send('/web/a/b', { method: 'PUT', body, headers: { authorization: 'Bearer own' } });
    expect(response.status).toBe(201);
    expect(response.headers.get('seen')).toBe(`PUT ${db.url}/web/a/b?tenantId=${tenantId} Bearer own a/b`);
    expect(response.headers.getSetCookie()).toEqual(['a=1', 'b=2']);
    expect(digest(await response.arrayBuffer())).toBe(digest(body));
  });

  test("calls with a cookie's token and only its rights", async () => {
    const cookie = await tokenOf({ subject: 'ada' });
    handler = ({ call, params }, { headers }) =>
      call(params['*'], 'a', { token: headers.get('cookie') })
        .then(
          () => 'ok',
          ({ code }) => code,
        )
        .then(Response.json);
    const outcome = async (name, headers) => (await send(`/web/${name}`, { headers })).json();
    expect(await outcome('add', { cookie })).toBe('ok');
    expect(await outcome('addInternal', { cookie })).toBe('PermissionDenied');
    expect(await outcome('add', {})).toBe('Unauthenticated');
    const unsigned = JSON.stringify({ role: 'admin', tenantId, tables: null, issuer: null, subject: 'eve' });
    expect(await outcome('add', { cookie: unsigned })).toBe('Unauthenticated');
    expect(await api.list()).toEqual(['a by ada']);
    expect((await post('/admin', {}, { authorization: `Bearer ${cookie}` })).status).toBe(403);
  });

  test('streams until its caller leaves, and cuts a response that fails', async () => {
    const cancel = vi.fn();
    let stream, signal;
    handler = (_, request) => {
      signal = request.signal;
      return new Response(new ReadableStream({ cancel, start: (controller) => (stream = controller) }));
    };
    const reader = (await send('/web')).body.getReader();
    stream.enqueue('first');
    expect(Buffer.from((await reader.read()).value).toString()).toBe('first');
    await reader.cancel();
    await vi.waitFor(() => expect(cancel).toHaveBeenCalled(), 20_000);
    expect(signal.aborted).toBe(true);
    const cut = await send('/web');
    stream.error(new Error('broken'));
    await expect(cut.text()).rejects.toThrow();
  });

  test('admits only its own and listed origins', async () => {
    handler = () => new Response('ok');
    expect((await post('/web', {}, { origin: db.url })).status).toBe(200);
    expect((await post('/web', {}, { origin: 'https://other.test' })).status).toBe(403);
    const headers = { origin: 'https://shop.test', 'access-control-request-method': 'POST' };
    const preflight = await send('/admin', { method: 'OPTIONS', headers });
    expect([preflight.status, preflight.headers.get('access-control-allow-origin')]).toEqual([204, headers.origin]);
  });

  test('has a status for each mistake', async () => {
    handler = () => 'text';
    const responses = await Promise.all([
      send('/missing'),
      send('/admin'),
      fetch(`${db.url}/web?tenantId=x`),
      send('/web', { method: 'POST', body: Buffer.alloc(4_194_305) }),
      send('/web'),
    ]);
    expect(responses.map(({ status }) => status)).toEqual([404, 405, 400, 413, 500]);
    expect((await responses[4].json()).error.message).toContain('must return a Response');
  });
});

test.each([
  ['connectAs', (user) => db.connectAs({ tenantId, ...user })],
  ['signToken', async (user) => connect({ endpoints: [db.endpoint], token: await tokenOf(user) })],
])('a token of %s for a topic reaches it, but not the table of that name', async (_name, connectAs) => {
  const client = await connectAs({ subject: 'ada', role: 'write', topics: ['notes'] });
  onTestFinished(() => client.close());
  const tenant = client.tenant(tenantId);
  const messages = tenant.subscribe('notes');
  await tenant.publish('notes', 'hello');
  expect((await messages[Symbol.asyncIterator]().next()).value.message).toBe('hello');
  await expect(tenant.table(notes).query()).rejects.toMatchObject({ code: 'PermissionDenied' });
  await expect(tenant.publish('news', 1)).rejects.toThrow('needs a token for the topic "news"');
});
