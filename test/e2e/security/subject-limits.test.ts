import { connectFunctions } from '@kimberlite/client/functions';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { encodeCommands, encodeQueryCall } from '@kimberlite/wire';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { request } from '../../support/raw-client.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// What one token subject may do, and what it may send, on one node with low limits.

const functions = defineFunctions({
  add: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id })),
  count: query(z.any(), ({ tx }) => tx.table('notes').query({}).rows.length),
  length: query(z.any(), (_, input) => input.length),
});
const callsPerSecond = 50;
const liveQueries = 3;

let cluster;

beforeAll(async () => {
  cluster = await SecureCluster.format(1);
  cluster.functions = functions;
  await cluster.restart(0, {
    tlsMode: 'allow',
    subjectCallsPerSecond: `${callsPerSecond}`,
    subjectLiveQueries: `${liveQueries}`,
  });
  await cluster.settled();
  const db = await cluster.connect();
  await Promise.all([createNotes(db, 2), createNotes(db, 3)]);
});
afterAll(() => cluster.close());

const tokenOf = (subject, more = {}) => cluster.token({ role: 'call', tenantId: 2, subject, ...more });
const range = (length) => Array.from({ length }, (_, i) => i);

async function apiOf(token, tenantId = 2) {
  const db = await cluster.connect({ token });
  onTestFinished(() => db.close());
  return db.tenant(tenantId).functions();
}

async function post(path, token, body) {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
  const response = await fetch(`${cluster.endpoint(0, 'http')}/v1/${path}`, { method: 'POST', headers, body });
  return { status: response.status, retryAfter: response.headers.get('retry-after'), body: await response.json() };
}

async function metric(name) {
  const { body } = await cluster.http('GET', '/metrics');
  return Number(new RegExp(`^kimberlite_${name} (.*)$`, 'm').exec(body)?.[1]);
}

test('calls over the rate are slowed, and keep their order', async () => {
  const api = await apiOf(await tokenOf('eager', { tenantId: 3 }), 3);
  const before = await metric('subject_rate_refusals_total');
  await Promise.all(range(4 * callsPerSecond).map(() => api.length([])));
  const pairs = range(callsPerSecond).map((id) => Promise.all([api.add(id), api.count(null)]));
  expect((await Promise.all(pairs)).map(([, count]) => count)).toEqual(range(callsPerSecond).map((id) => id + 1));
  expect(await metric('subject_rate_refusals_total')).toBeGreaterThan(before);
});

test("calls on a connection use up the subject's rate for HTTP too, and no other subject's", async () => {
  const [token, other] = [await tokenOf('busy'), await tokenOf('calm')];
  const raw = await cluster.hello(await tokenOf('busy'));
  await raw.next('welcome');
  // One request overdraws the burst by six seconds, although it is denied.
  raw.send([request(1, 1, encodeCommands(range(10 * callsPerSecond).map(() => ({ type: 'Checkpoint' }))))]);
  expect((await raw.next('reply')).reply.refusal.reason).toBe('denied');
  const refused = await post('call/length', token, '[]');
  expect(refused).toMatchObject({
    status: 429,
    body: { error: { code: 'QuotaExceeded', scope: 'rate', retryable: true } },
  });
  expect(refused.body.error.message).toContain('subjectCallsPerSecond');
  expect(Number(refused.retryAfter)).toBeGreaterThanOrEqual(1);
  expect((await post('call/length', other, '[]')).status).toBe(200);
});

test('a token with another role, or without a subject, has no limits', async () => {
  const before = await metric('subject_rate_refusals_total');
  for (const token of [await tokenOf('backend', { role: 'write' }), await tokenOf(undefined)]) {
    const api = await apiOf(token);
    await Promise.all(range(10 * callsPerSecond).map(() => api.length([])));
  }
  expect(await metric('subject_rate_refusals_total')).toBe(before);
});

test("a subject's live queries are limited over all its connections", async () => {
  const token = await tokenOf('follower');
  const follow = async (holder) => {
    const options = { endpoints: cluster.endpoints(), tls: { ca: cluster.ca }, token: holder, tenantId: 2 };
    const client = await connectFunctions(options);
    onTestFinished(() => client.close());
    const live = client.api.count.live(null);
    const stop = live.subscribe(() => {});
    await until('the live query has loaded', () => live.getSnapshot().status !== 'loading');
    return { live, stop };
  };
  const allowed = await Promise.all(range(liveQueries).map(() => follow(token)));
  expect(allowed.map(({ live }) => live.getSnapshot().status)).toEqual(Array(liveQueries).fill('ready'));
  const { live } = await follow(token);
  expect(live.getSnapshot().error?.message).toContain(`limit of ${liveQueries} live queries`);
  expect((await follow(await tokenOf('another'))).live.getSnapshot().status).toBe('ready');
  allowed[0].stop();
  await until('the refused live query has started', () => live.getSnapshot().status === 'ready');
});

test('new live queries count towards the rate', async () => {
  const raw = await cluster.hello(await tokenOf('churner'));
  await raw.next('welcome');
  const body = encodeQueryCall({ tenantId: 2, name: 'count', input: 'null' });
  const churn = (watch) => [
    { type: 'watch', watch, after: 0, credit: 1, body, set: 2 },
    { type: 'unwatch', watch },
  ];
  raw.send(range(10 * callsPerSecond).flatMap((i) => churn(i + 1)));
  expect((await raw.next('watch-ended')).message).toContain('subjectCallsPerSecond');
});

test('an oversized live query ends by itself, and its connection stays open', async () => {
  const body = encodeQueryCall({ tenantId: 2, name: 'length', input: `"${'x'.repeat(2_000_000)}"` });
  const raw = await cluster.hello(await tokenOf('raw'));
  await raw.next('welcome');
  raw.send([{ type: 'watch', watch: 1, after: 0, credit: 1, body }, { type: 'status' }]);
  expect(await raw.next('watch-ended')).toMatchObject({
    reason: 'invalid',
    message: expect.stringContaining('1048576'),
  });
  await raw.next('status');
});

test('an oversized input is refused before it is parsed, but white space and escapes do not count', async () => {
  const token = await tokenOf('poster');
  const unparsable = `[${'{},'.repeat(1_000_000)}`;
  expect(await post('call/length', token, unparsable)).toMatchObject({
    status: 413,
    body: { error: { code: 'RequestTooLarge' } },
  });
  for (const body of [`[${'1,        '.repeat(199_999)}1]`, `"${'\\u00e9'.repeat(200_000)}"`])
    expect(await post('call/length', token, body)).toMatchObject({ status: 200, body: { result: 200_000 } });
});

test('a large command or query of the call role is denied before it is validated', async () => {
  const token = await tokenOf('prober');
  const invalid = JSON.stringify({ type: 'Nothing', list: range(10_000) });
  for (const path of ['exec', 'query']) expect((await post(path, token, invalid)).status).toBe(403);
  const call = { type: 'Invoke', tenantId: 2, name: 'add', input: `${' '.repeat(100_000)}1` };
  expect((await post('exec', token, JSON.stringify(call))).status).toBe(200);
});
