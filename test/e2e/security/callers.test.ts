import { createPrivateKey, sign } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { encodeCommands, encodeQueryCall } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { runCaller } from '../../../packages/functions/src/runtime/callers/run-caller.ts';
import { ownRelayKey, vouchFor } from '../../../packages/node/src/fleet/relay.ts';
import { randomId } from '../../support/nodes.ts';
import { RawClient, request } from '../../support/raw-client.ts';
import { until } from '../../support/wait.ts';
import { startPublicCluster } from './callers-fixture.ts';

const internalToken = (tenantId, caller, holder) =>
  vouchFor(runCaller({ job: { tenantId, caller }, holder }), tenantId);

const open = { public: true };
const form = z.strictObject({ email: z.email('Not an address'), items: z.array(z.object({ count: z.int().min(1) })) });
const functions = defineFunctions({
  who: query(z.any(), ({ caller }) => caller.id, open),
  sign: mutation(z.any(), ({ caller }) => caller.id, open),
  note: query(z.int(), ({ tx }, id) => tx.table('notes').get({ id })?.text ?? null, open),
  add: mutation(z.int(), ({ tx, caller }, id) => void tx.table('notes').insert({ id, text: caller.id }), open),
  preview: query(form, () => {}, open),
  submit: mutation(form, () => {}, open),
});

const clientsMax = 300;
const settings = {
  trustedProxies: ['127.0.0.1'],
  visitorCallsPerSecond: '5',
  visitorConnections: '2',
  visitorLiveQueries: '3',
  subjectCallsPerSecond: '50',
  failureTimeoutMs: '5000',
  clientsMax: String(clientsMax),
};

let cluster, db, primary, backup, post, userToken, apiOf, server;
beforeAll(async () => {
  ({ cluster, db, primary, backup, post, userToken, apiOf } = await startPublicCluster(3, functions, settings));
  server = await apiOf(await userToken('server'));
});
afterAll(() => cluster.close());

const range = (length) => Array.from({ length }, (_, i) => i);
const ended = (call) =>
  call.then(
    (value) => value.result ?? value,
    (error) => error.code,
  );
const sessions = async () => (await db.query({ table: '$sessions', limit: 1000 })).rows.length;
const bodyOf = (input = '', token = undefined) => encodeQueryCall({ tenantId: 1, name: 'who', input, token });
const ask = (query, body = bodyOf(), level = { type: 'local' }) => ({
  type: 'query',
  query: { session: 0, query, after: 0, level, body },
});
const invoke = (name, input, token) => ({ type: 'Invoke', tenantId: 1, name, input, ...(token && { token }) });

/** Faster than `createToken`, which reads the key for each token. */
async function tokensOf(subjects) {
  const [header, payload] = (await userToken('any')).split('.');
  const claims = JSON.parse(Buffer.from(payload, 'base64url'));
  const key = { key: createPrivateKey(cluster.signingKey.privateKey), dsaEncoding: 'ieee-p1363' };
  const tokens = [];
  for (const sub of subjects) {
    const signed = `${header}.${Buffer.from(JSON.stringify({ ...claims, sub, jti: sub })).toString('base64url')}`;
    // The nodes run in this process.
    if (tokens.push(`${signed}.${sign(null, Buffer.from(signed), key).toString('base64url')}`) % 100 === 0)
      await new Promise(setImmediate);
  }
  return tokens;
}

/** A visitor's connection to the primary, as if through a proxy. With `via`, that node forwards it. */
async function visit(address, { via = primary, client = randomId(), headers = {} } = {}) {
  const url = `${cluster.endpoint(via)}/?replica=${primary}`;
  const raw = await RawClient.open(url, { 'x-forwarded-for': address, ...headers }, { ca: cluster.ca });
  onTestFinished(() => raw.close());
  raw.send([{ type: 'hello', protocolVersion, client, cluster: null }]);
  await until('the hello is answered', () => raw.received.length > 0);
  return Object.assign(raw, { problem: raw.received.shift().message });
}

async function refusalsOf(raw, messages) {
  raw.send(messages);
  const replies = [];
  while (replies.length < messages.length) replies.push((await raw.next('reply')).reply);
  return replies.flatMap(({ refusal }) => refusal ?? []);
}

describe('input errors', () => {
  const input = { email: 'x', items: [{ count: 1 }, { count: 0 }], extra: 1 };
  const fields = [
    { path: 'email', code: 'invalid_format', message: 'Not an address' },
    { path: 'items.1.count', code: 'too_small', message: expect.any(String) },
    { path: 'extra', code: 'unrecognized_keys', message: expect.any(String) },
  ];
  const error = { code: 'InvalidCommand', message: expect.stringMatching(/^input.email: Not an address; /), fields };

  test.each(['preview', 'submit'])('%s lists its fields in the SDK and over HTTP', async (name) => {
    await expect(server[name](input)).rejects.toMatchObject(error);
    expect(await post(`/v1/call/${name}`, input)).toMatchObject({ status: 400, error });
    const many = await server[name]({ email: 'a@example.com', items: range(500) }).catch((thrown) => thrown);
    expect(many.fields).toHaveLength(100);
  });

  test('so does a live query', async () => {
    await expect(server.preview.live(input)[Symbol.asyncIterator]().next()).rejects.toMatchObject(error);
  });

  test.each(['', 'null', '{"fields":[null]}', '{"fields":"abc"}'])('the logged text %j lists none', async (result) => {
    const failing = db.exec({ type: 'Transaction', tenantId: 1, result, failure: 'InvalidInput' });
    await expect(failing).rejects.toMatchObject({ code: 'InvalidCommand', fields: [] });
  });
});

describe('visitors', () => {
  test('follow a public query', async () => {
    const api = await apiOf(undefined);
    const results = api.note.live(1)[Symbol.asyncIterator]();
    expect((await results.next()).value).toBeNull();
    await api.add(1);
    expect((await results.next()).value).toBe('anonymous');
    await cluster.clients.pop().close();
  });

  test('have a limit of connections for each address, also through another node', async () => {
    const first = await visit('192.0.2.1');
    await visit('192.0.2.1', { via: backup });
    expect((await visit('192.0.2.1', { via: backup })).problem).toContain('visitorConnections');
    expect((await visit('192.0.2.2', { via: backup })).problem).toBeUndefined();
    first.close();
    await until('the address has space', async () => (await visit('192.0.2.1')).problem === undefined);
  });

  test('have a rate for each address, in which large inputs count more', async () => {
    const [busy, other] = [await visit('192.0.2.3'), await visit('192.0.2.4')];
    const overRate = { reason: 'overloaded', message: expect.stringContaining('visitorCallsPerSecond') };
    const refusals = await refusalsOf(
      busy,
      range(100).map((i) => ask(i)),
    );
    expect(refusals.length).toBeGreaterThan(60);
    expect(refusals[0]).toMatchObject(overRate);
    expect(await refusalsOf(other, [ask(1, bodyOf(JSON.stringify('x'.repeat(400_000))))])).toEqual([]);
    expect(await refusalsOf(other, [ask(2)])).toMatchObject([overRate]);
  });

  test('pay for each query of a batch', async () => {
    const raw = await visit('192.0.2.10');
    const batch = (count, input) =>
      encodeQueryCall({ tenantId: 1, name: '_batch', input: JSON.stringify(range(count).map(() => ['who', input])) });
    expect(
      await refusalsOf(raw, [ask(1, batch(2, JSON.stringify(range(50).map(String)))), ask(2, batch(64, ''))]),
    ).toEqual([]);
    expect(await refusalsOf(raw, [ask(3)])).toMatchObject([{ reason: 'overloaded' }]);
  });

  test('have that rate over HTTP, where they share a few sessions', async () => {
    const from = (address, input) => post('/v1/call/sign', input, undefined, { 'x-forwarded-for': address });
    const before = await sessions();
    expect(await from('192.0.2.5', 'x'.repeat(400_000))).toMatchObject({ status: 200 });
    expect(await from('192.0.2.5', {})).toMatchObject({ status: 429, headers: { 'retry-after': expect.any(String) } });
    const others = [];
    while (others.length < 30)
      others.push(...(await Promise.all(range(3).map((i) => from(`198.51.100.${others.length + i}`, {})))));
    expect(others.map(({ result }) => result)).toEqual(range(30).map(() => 'anonymous'));
    expect((await sessions()) - before).toBeLessThanOrEqual(4);
  });

  test('have a limit of live queries for each address', async () => {
    const watch = (id) => ({ type: 'watch', watch: id, after: 0, credit: 8, set: 1, body: bodyOf() });
    const [first, second] = [await visit('192.0.2.6'), await visit('192.0.2.6')];
    first.send([1, 2].map(watch));
    await first.next('live-round');
    second.send([3, 4].map(watch));
    expect(await second.next('watch-ended')).toMatchObject({
      watch: 4,
      message: expect.stringContaining('visitorLiveQueries'),
    });
  });

  test('keep their session when their address changes', async () => {
    const client = randomId();
    const session = await (await visit('192.0.2.7', { client })).register();
    expect(await (await visit('192.0.2.8', { client })).register()).toBe(session);
  });

  test.each(['primary', 'backup'])("cannot pass for a node's relay at the %s", async (role) => {
    const raw = await visit('192.0.2.9', {
      via: { primary, backup }[role],
      headers: { 'x-kimberlite-source': `relay ${ownRelayKey}` },
    });
    const token = internalToken(1, { id: 'ada', role: 'admin', issuer: null });
    expect(await refusalsOf(raw, [ask(1, bodyOf('', token))])).toMatchObject([{ code: 'Unauthenticated' }]);
  });

  test('cannot take the connections or the queues of signed-in users', async () => {
    const all = [];
    while (all.length <= clientsMax / 2)
      all.push(...(await Promise.all(range(16).map((i) => visit(`203.0.113.${all.length + i}`)))));
    const admitted = all.filter(({ problem }) => problem === undefined);
    expect(all.find(({ problem }) => problem).problem).toContain('clientsMax');
    const tokens = await tokensOf(range(clientsMax + 10).map((i) => `http ${i}`));

    // A connection for each token would exceed clientsMax. Only the requests that run at once need a session each.
    const before = await sessions();
    const sign = (token) => post('/v1/call/sign', {}, token, {}, primary);
    const answers = [];
    while (answers.length < tokens.length)
      answers.push(...(await Promise.all(tokens.slice(answers.length, answers.length + 256).map(sign))));
    expect(answers.map(({ result, error }) => result ?? error)).toEqual(tokens.map((_, i) => `http ${i}`));
    expect((await sessions()) - before).toBeLessThanOrEqual(256);

    const never = { type: 'at-least', position: 2 ** 50 };
    for (const raw of admitted) raw.send(range(19).map((i) => ask(i, bodyOf(), never)));
    const isCrowded = ({ reply }) => reply?.refusal?.message?.includes('too busy');
    await until('visitors are refused', () => admitted.some(({ received }) => received.some(isCrowded)));
    expect(await server.who()).toBe('server');
  });
});

describe('a token per call', () => {
  test('serves 10,000 users with one session, beyond the rate of its own subject', async () => {
    await server.sign();
    const users = range(10_000).map((i) => `user ${i}`);
    const tokens = await tokensOf(users);
    const before = await sessions();
    const calls = tokens.map((token, i) => ended(server[i < 5000 ? 'sign' : 'who']({}, { token, timeoutMs: 100_000 })));
    expect(await Promise.all(calls)).toEqual(users);
    expect(await sessions()).toBe(before);
  }, 120_000);

  test.each(['who', 'sign'])('fails only the calls of %s that have a bad token', async (name) => {
    const tokens = [
      await userToken('a'),
      'nonsense',
      await userToken('b', { tenantId: 2 }),
      undefined,
      await userToken('c'),
    ];
    const calls = [...tokens.map((token) => server[name]({}, { token })), server[name]()];
    expect(await Promise.all(calls.map(ended))).toEqual([
      'a',
      'Unauthenticated',
      'PermissionDenied',
      'anonymous',
      'c',
      'server',
    ]);
  });

  test('stops working when it expires, although it has been verified', async () => {
    const token = await userToken('brief', { ttlMs: 2000 });
    expect(await server.who({}, { token })).toBe('brief');
    await vi.waitFor(() => expect(server.who({}, { token })).rejects.toThrow('expired'), {
      timeout: 20_000,
      interval: 200,
    });
  });

  test('stops working when it is revoked, also for a query that already waits', async () => {
    const token = await userToken('gone');
    const { position } = await server.sign({}, { token });
    const raw = await cluster.hello(await cluster.token(), { replica: primary });
    await raw.next('welcome');
    raw.send([ask(1, bodyOf('', token), { type: 'at-least', position: position + 1 }), ask(2)]);
    await raw.next('reply');
    await db.exec({ type: 'RevokeTokens', subject: 'gone' });
    expect(Buffer.from((await raw.next('reply')).reply.body).toString()).toContain('revoked');
    await expect(server.sign({}, { token })).rejects.toMatchObject({ code: 'Unauthenticated', outcome: 'not-applied' });
  });

  test('holds each user to its own rate', async () => {
    const [token, other] = [await userToken('greedy'), await userToken('modest')];
    const calls = [...range(1000).map(() => token), other].map((each, i) => ask(i, bodyOf('', each)));
    const raw = await cluster.hello(await userToken('other server'), { replica: primary });
    await raw.next('welcome');
    const refusals = await refusalsOf(raw, calls.slice(0, -1));
    expect(new Set(refusals.map(({ reason, code }) => `${reason} ${code}`))).toEqual(new Set(['denied Overloaded']));
    expect(await refusalsOf(raw, calls.slice(-1))).toEqual([]);
  });

  test('gives each user its own idempotency keys, and only the errors that it may see', async () => {
    const api = db.tenant(1).functions();
    const [ada, bob] = [await userToken('ada'), await userToken('bob')];
    const { position } = await api.add(2, { token: ada, idempotencyKey: 'k' });
    expect(await (await apiOf(ada)).add(2, { idempotencyKey: 'k' })).toMatchObject({ position });
    const calls = [api.add(2, { token: bob, idempotencyKey: 'k' }), api.add(2)];
    const errors = await Promise.all(calls.map((call) => call.catch(({ code, details }) => [code, details.key])));
    expect(errors).toEqual([
      ['DuplicateKey', undefined],
      ['DuplicateKey', { id: 2 }],
    ]);
  });

  test('never reaches the log, even from a request too full to run its calls', async () => {
    const token = await userToken('secret');
    await server.sign({}, { token });
    const raw = await cluster.hello(await cluster.token(), { replica: primary });
    await raw.next('welcome');
    const rows = range(20).map((i) => ({
      type: 'Upsert',
      tenantId: 2,
      table: 'notes',
      row: { id: i, text: 'filler'.repeat(8000) },
    }));
    const calls = [invoke('sign', '', token), ...range(400).map(() => invoke('sign', ''))];
    expect(await refusalsOf(raw, [request(await raw.register(), 1, encodeCommands([...rows, ...calls]))])).toEqual([]);
    const entries = readdirSync(cluster.path(`data-${primary}`), { recursive: true, withFileTypes: true });
    const files = entries
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name)));
    expect(['filler', token].map((text) => files.some((file) => file.includes(text)))).toEqual([true, false]);
    expect(JSON.stringify(cluster.log)).not.toContain(token);
  });

  test('commits once through a failover', async () => {
    const tokens = await tokensOf(range(600).map((i) => `writer ${i}`));
    const calls = tokens.map((token, i) => server.add(1000 + i, { token }));
    await Promise.all([calls[0].then(() => cluster.nodes[primary].stop()), ...calls]);
    const { rows } = await db
      .tenant(1)
      .table('notes')
      .query({ where: { id: { gte: 1000 } }, limit: 1000 });
    expect(rows.map(({ text }) => text)).toEqual(tokens.map((_, i) => `writer ${i}`));
  });
});
