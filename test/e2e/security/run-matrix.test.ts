import { once } from 'node:events';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import { generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import { action, defineFunctions, mutation, query, route, z } from '@kimberlite/functions';
import { Host } from '@kimberlite/host';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { ActionCallers } from '../../../packages/app-runtime/src/actions/action-callers.ts';
import { tokenCheckMs } from '../../../packages/app-runtime/src/actions/protocol/limits.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// The runs of actions and routes against tokens that end, at a lagging node and at a current one, and against each
// other's idempotency keys. The nodes run in this process, so each test supplies the handler.

let handler;
const open = { public: true };
const functions = defineFunctions({
  note: query(z.any(), ({ tx }) => tx.table('notes').get({ id: 1 }).text, open),
  other: query(z.any(), () => 'other'),
  add: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id })),
  echo: mutation(z.string(), (_, given) => given, { role: 'internal' }),
  act: action(z.any(), (context, input) => handler(context, input), open),
  page: route(
    'POST /page',
    async (context, request) => {
      const result = await handler(context, await request.json());
      return result instanceof Response ? result : Response.json({ result });
    },
    open,
  ),
});

let cluster, db, notes, primary;

beforeAll(async () => {
  cluster = await SecureCluster.format(3);
  cluster.functions = functions;
  cluster.write('signing-key.pem', cluster.signingKey.privateKey);
  const settings = { publicTenants: ['1'], authSigningKey: cluster.path('signing-key.pem'), failureTimeoutMs: '10000' };
  for (const replica of cluster.replicas) await cluster.restart(replica, settings);
  await cluster.settled();
  db = await cluster.connect();
  notes = await createNotes(db, 1);
  await createNotes(db, 2);
  await notes.insert({ id: 1, text: 'first' });
  await until('a node names the primary', async () => {
    primary = (await cluster.status()).replicas[0]?.primary;
    return primary !== undefined;
  });
});
afterAll(() => cluster.close());

const tokenOf = (subject, more = {}) => cluster.token({ role: 'call', tenantId: 1, subject, ...more });
const revoke = (token) => db.exec({ type: 'RevokeTokens', tokenId: readUnverifiedToken(token).tokenId });
const expire = (token, agoMs = 0) =>
  until('the token has expired', () => Date.now() > readUnverifiedToken(token).expiresAtMs + agoMs);

function begin(path, token, replica) {
  const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) };
  return https.request(cluster.endpoint(replica, 'https') + path, {
    method: 'POST',
    headers,
    ca: cluster.ca,
    agent: false,
  });
}

async function request(path, input, token, replica = primary) {
  const [response] = await once(begin(path, token, replica).end(JSON.stringify(input)), 'response');
  return response;
}

const overHttp = (path) => async (token, input, replica) => {
  const { result, error } = JSON.parse(await text(await request(path, input, token, replica)));
  return error ?? result;
};
const ended = (call) =>
  call.then(
    ({ result }) => result,
    (error) => error,
  );
const apiOf = async (options) => (await cluster.connect(options)).tenant(1).functions();

/** Each resolves with the result or the error. */
const ways = {
  'a route': overHttp('/page'),
  'an action over HTTP': overHttp('/v1/call/act?tenantId=1'),
  'an action with a token per call': (token, input) => ended(db.tenant(1).functions().act(input, { token })),
  "an action with the client's token": async (token, input) => ended((await apiOf({ token })).act(input)),
};

/** Begins a run that waits for its signal, and then tries to write. */
async function waitingRun(way, token) {
  const run = {};
  handler = async ({ signal, call }) => {
    run.signal = signal;
    await once(signal, 'abort');
    run.write = await call('add', 2).catch(({ code }) => code);
  };
  run.answer = ways[way](token, {});
  const begun = until('the run has begun', () => run.signal !== undefined);
  expect(await Promise.race([begun, run.answer])).toBeUndefined();
  return run;
}

async function expectEnd(run) {
  await until('the run has ended', () => run.write !== undefined, 20_000);
  expect(run.write).toBe('Aborted');
  expect(await run.answer).toMatchObject({ code: 'FunctionFailed', outcome: 'unknown' });
}

/**
 * Drops the messages to a replica until the test ends. Its connections stay open, so it still passes calls to the
 * primary.
 */
function stopReplication(replica) {
  const { receivePeer } = Host.prototype;
  const spy = vi.spyOn(Host.prototype, 'receivePeer').mockImplementation(function (from, frame) {
    if (this.inspect()?.self !== replica) receivePeer.call(this, from, frame);
  });
  onTestFinished(() => spy.mockRestore());
}

test('at a lagging node, a revoked token reads, writes and signs nothing', async () => {
  const attempts = {
    read: ({ call }) => call('note'),
    preload: ({ call }) => call('_batch', [['note', '']]),
    write: ({ call }) => call('add', 2),
    sign: ({ signToken }) => signToken({ subject: 'eve' }),
  };
  const [bySubject, byId, withoutSubject] = await Promise.all(['eve', 'eva', undefined].map((name) => tokenOf(name)));
  const byTenant = await tokenOf('evi', { tenantId: 'all' });
  const [valid, validWithoutSubject] = await Promise.all([tokenOf('ada'), tokenOf(undefined)]);
  const late = (primary + 1) % 3;
  const localNote = () => overHttp('/v1/call/note?consistency=local')(bySubject, {}, late);
  await until('the late node has the note', async () => (await localNote()) === 'first');
  stopReplication(late);
  const { op } = await notes.upsert({ id: 1, text: 'first' });
  for (const subject of ['eve', 'anonymous']) await db.exec({ type: 'RevokeTokens', subject });
  await db.exec({ type: 'RevokeTokens', subject: 'evi', forTenant: 2 });
  await Promise.all([byId, withoutSubject].map(revoke));
  await notes.upsert({ id: 1, text: 'second' });

  handler = (context, attempt) => attempts[attempt](context);
  const refused = { code: 'FunctionFailed', message: expect.stringContaining('revoked') };
  const cells = [ways['a route'], ways['an action over HTTP']].flatMap((way) => [
    ...[bySubject, byId, withoutSubject, byTenant].flatMap((token) =>
      Object.keys(attempts).map((attempt) => [way(token, attempt, late), refused]),
    ),
    ...[valid, validWithoutSubject, undefined].flatMap((token) => [
      [way(token, 'read', late), 'second'],
      [way(token, 'sign', late), expect.stringMatching(/^eyJ/)],
    ]),
  ]);
  expect(await Promise.all(cells.map(([found]) => found))).toMatchObject(cells.map(([, wanted]) => wanted));
  expect(await notes.get({ id: 2 })).toBeNull();
  expect((await db.status()).replicas[late].commit).toBeLessThan(op);
  // The node's callers have seen later ops, so it asks the primary.
  expect(await localNote()).toMatchObject({ code: 'Unauthenticated' });
});

describe('a run ends', () => {
  test.each(Object.keys(ways))('with the revocation of its token: %s', async (way) => {
    const token = await tokenOf('ada');
    const run = await waitingRun(way, token);
    await revoke(token);
    await expectEnd(run);
  });

  test('with a revocation after the expiry of its token, but not with the expiry', async () => {
    const runs = [];
    let token;
    for (const way of Object.keys(ways))
      runs.push(await waitingRun(way, (token = await tokenOf('exa', { ttlMs: 3000 }))));
    await expire(token, 2 * tokenCheckMs);
    expect(runs.filter(({ signal }) => signal.aborted)).toEqual([]);
    await db.exec({ type: 'RevokeTokens', subject: 'exa' });
    for (const run of runs) await expectEnd(run);
  });

  test('with the removal of the signing key', async () => {
    const { privateKey: key, publicKey } = generateSigningKey();
    const trust = (keys) => {
      cluster.write('auth-keys.pem', keys);
      return Promise.all(cluster.nodes.map((node) => node.reload()));
    };
    await trust(cluster.signingKey.publicKey + publicKey);
    const runs = [];
    for (const way of Object.keys(ways)) runs.push(await waitingRun(way, await tokenOf('ada', { key })));
    const expiresAtMs = Date.now() + 3000;
    runs.push(await waitingRun(Object.keys(ways).at(-1), await tokenOf('ada', { key, ttlMs: 3000 })));
    await until('one token has expired', () => Date.now() > expiresAtMs + 1000);
    await trust(cluster.signingKey.publicKey);
    for (const run of runs) await expectEnd(run);
  });
});

test('a run does not begin if its token is revoked while its body arrives', async () => {
  handler = vi.fn();
  const token = await tokenOf('ada');
  const admit = vi.spyOn(ActionCallers.prototype, 'admit');
  onTestFinished(() => admit.mockRestore());
  const sent = begin('/page', token, primary);
  sent.write('{');
  await until('the request is admitted', () => admit.mock.calls.length > 0);
  await revoke(token);
  const [response] = await once(sent.end('}'), 'response');
  expect(response.statusCode).toBe(401);
  expect(JSON.parse(await text(response)).error).toMatchObject({ code: 'Unauthenticated', outcome: 'not-applied' });
  expect(handler).not.toHaveBeenCalled();
});

test('an action signs a token for a tenant that does not exist yet', async () => {
  handler = ({ signToken }) => signToken({ subject: 'ada' });
  const token = await overHttp('/v1/call/act')(await tokenOf('ada', { tenantId: 9 }), {});
  expect(readUnverifiedToken(token)).toMatchObject({ subject: 'ada', tenantId: 9 });
});

test('an action goes on calling after the SDK has replaced its expired token', async () => {
  const given = [];
  const api = await apiOf({ token: async () => given[given.push(await tokenOf('ada', { ttlMs: 3000 })) - 1] });
  handler = async ({ call }) => {
    const { expiresAtMs } = readUnverifiedToken(given.at(-1));
    await until('the token has expired', () => Date.now() > expiresAtMs);
    return call('other');
  };
  expect(await ended(api.act({}))).toBe('other');
});

test('an admitted run outlasts its token, but cannot call once its response has begun', async () => {
  const token = await tokenOf('ada', { ttlMs: 4000 });
  async function* chunks(last) {
    yield 'first,';
    await expire(token);
    yield last();
  }
  handler = async ({ call }, kind) => {
    if (kind !== 'pay')
      return new Response(ReadableStream.from(chunks(() => (kind === 'file' ? 'last' : call('other')))));
    await expire(token);
    return (await call('echo', 'paid')).result;
  };
  const upload = begin('/page', token, primary);
  upload.write('"pa');
  const payments = Object.values(ways).map((way) => way(token, 'pay', (primary + 1) % 3));
  const streams = ['file', 'events'].map(async (kind) => text(await request('/page', kind, token)).catch(() => 'cut'));
  expect(await Promise.all([...payments, ...streams])).toEqual([...payments.map(() => 'paid'), 'first,last', 'cut']);
  const [response] = await once(upload.end('y"'), 'response');
  expect(await text(response)).toBe('{"result":"paid"}');
});

test('a stream sends nothing after the revocation of its token', async () => {
  let stream;
  handler = () => new Response(new ReadableStream({ start: (controller) => void (stream = controller) }));
  const token = await tokenOf('ada');
  const response = await request('/page', {}, token);
  let received = '';
  response.on('data', (chunk) => (received += chunk)).on('error', () => {});
  stream.enqueue('before');
  await until('the first chunk has arrived', () => received !== '');
  await revoke(token);
  // The node may have cancelled the stream already.
  if (stream.desiredSize > 0) stream.enqueue('after');
  await until('the stream is cut', () => response.destroyed || received !== 'before');
  expect([received, response.complete]).toEqual(['before', false]);
});

test.each(Object.keys(ways))("a preload keeps to the token's list, and other calls do not, in %s", async (way) => {
  handler = async ({ call }) => {
    const { results } = await call(
      '_batch',
      ['note', 'other'].map((name) => [name, '']),
    );
    return [...results.map((result) => result.code ?? 'ok'), await call('note').then(() => 'ok')];
  };
  const token = await tokenOf('ada', { tables: ['page', 'act', 'other'] });
  expect(await ways[way](token, {})).toEqual(['PermissionDenied', 'ok', 'ok']);
  expect(await ways[way](await tokenOf('ada'), {})).toEqual(['ok', 'ok', 'ok']);
});

// The tokens have no issuer, so only the subject and the role can tell their holders apart.
test('callers that share an id do not share the idempotency keys of their runs', async () => {
  const tokens = [
    undefined,
    await tokenOf('anonymous'),
    await tokenOf(undefined),
    await tokenOf(undefined, { role: 'admin' }),
    await tokenOf('ada'),
  ];
  handler = async ({ call }, given) => (await call('echo', given, { idempotencyKey: 'cart' })).result;
  // The later ways replay the outcomes of the first.
  for (const [round, way] of ['a route', 'an action over HTTP', 'an action with a token per call'].entries())
    for (const [i, token] of tokens.entries()) expect(await ways[way](token, `${i} ${round}`)).toBe(`${i} 0`);
});
