import { on, once } from 'node:events';
import { generateSigningKey } from '@kimberlite/auth';
import { actionsPath } from '@kimberlite/client/internal';
import { action, defineFunctions, mutation, query, route, z } from '@kimberlite/functions';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { until } from '../../support/wait.ts';
import { startPublicCluster } from './callers-fixture.ts';

// Every kind of function, with every kind of access, against every kind of caller, by every way of calling. The
// expectations are written out here, independently of the rules. Tenant 1 is public, and tenant 2 is not.

const accesses = {
  public: { public: true },
  plain: {},
  write: { role: 'write' },
  admin: { role: 'admin' },
  internal: { role: 'internal' },
};
const seen = ({ caller, tenantId }) => `${caller.id} ${caller.role} ${tenantId} ${caller.claims?.team.name}`;
async function seenTwice(context) {
  const inner = await context.call('query_internal', {});
  return inner === seen(context) ? inner : 'differs';
}
/** Actions and routes answer through an internal query, which must see their caller. */
const kinds = {
  query: (_, options) => query(z.any(), seen, options),
  mutation: (_, options) => mutation(z.any(), seen, options),
  action: (_, options) => action(z.any(), seenTwice, options),
  route: (name, options) =>
    route(`POST /${name}`, async (context) => Response.json({ result: await seenTwice(context) }), options),
};
const accessesOf = (kind) => Object.keys(accesses).filter((access) => kind !== 'route' || access !== 'internal');
const functions = defineFunctions({
  revoke: mutation(z.any(), ({ tx }, named) => tx.revokeTokens(named)),
  ...Object.fromEntries(
    Object.entries(kinds).flatMap(([kind, define]) =>
      accessesOf(kind).map((access) => [`${kind}_${access}`, define(`${kind}_${access}`, accesses[access])]),
    ),
  ),
});

/** The options of each caller's token, and what it may call in tenant 1 and in tenant 2. */
const holders = {
  user: [{ role: 'call' }, 'public plain', ''],
  reader: [{ role: 'read' }, 'public plain', ''],
  writer: [{ role: 'write' }, 'public plain write', ''],
  owner: [{ role: 'admin' }, 'public plain write admin', ''],
  operator: [{ role: 'admin', tenantId: 'all' }, 'public plain write admin', 'public plain write admin'],
  neighbour: [{ role: 'write', tenantId: 2, session: 'ended' }, '', 'public plain write'],
  listed: [
    { role: 'call', tables: Object.keys(kinds).flatMap((kind) => [`${kind}_plain`, `${kind}_admin`]) },
    'plain',
    '',
  ],
};
const invalid = {
  expired: { ttlMs: 1000 },
  revoked: {},
  reset: {},
  signedOut: { session: 'ended' },
  forged: { key: generateSigningKey().privateKey },
};

function expected(who, kind, access, tenantId) {
  if (who in holders) {
    const [{ role }, ...allowed] = holders[who];
    const mayCall = allowed[tenantId - 1].includes(access) && (role !== 'read' || kind === 'query');
    return mayCall ? `${who} ${role} ${tenantId} ${who}s` : 'PermissionDenied';
  }
  // A webhook may use the header for a secret of its own.
  const isVisitor = who === 'visitor' || kind === 'route';
  return isVisitor && access === 'public' && tenantId === 1 ? 'anonymous visitor 1 undefined' : 'Unauthenticated';
}

let cluster, db, post, userToken;
const tokens = { visitor: undefined };
const clients = {};
beforeAll(async () => {
  ({ cluster, db, post, userToken } = await startPublicCluster(3, functions));
  for (const [who, options] of Object.entries(invalid))
    tokens[who] = await userToken(who, { role: 'admin', ...options });
  for (const [who, [options]] of Object.entries(holders))
    tokens[who] = await userToken(who, { claims: { team: { name: `${who}s` } }, ...options });
  await db.exec({ type: 'RevokeTokens', subject: 'revoked' });
  const { revoke } = db.tenant(1).functions();
  // Tenant 1 has no power over the tokens of the operator and the neighbour.
  for (const subject of ['operator', 'neighbour', 'anonymous', 'reset']) await revoke({ subject });
  await revoke({ session: 'ended' });
  for (const who of ['expired', 'revoked', 'reset', 'signedOut'])
    await until(
      `the token is ${who}`,
      async () => (await post('/v1/call/query_plain', {}, tokens[who])).status === 401,
    );
  clients.server = await cluster.connect({ token: await userToken('server', { tenantId: 'all' }) });
});
afterAll(() => cluster.close());

const apiOf = async (who, tenantId) =>
  (await (clients[who] ??= cluster.connect({ token: tokens[who] }))).tenant(tenantId).functions();
const perCall = (client) => async (who, name, tenantId) =>
  (await apiOf(client, tenantId))[name]({}, { token: tokens[who] });
const overHttp = (prefix) => async (who, name, tenantId) => {
  const answer = await post(`${prefix}${name}?tenantId=${tenantId}`, {}, tokens[who]);
  expect(answer.status).toBe({ Unauthenticated: 401, PermissionDenied: 403 }[answer.error?.code] ?? 200);
  return answer.error?.code ?? answer;
};
async function live(who, name, tenantId) {
  for await (const value of (await apiOf(who, tenantId))[name].live({})) return value;
}
/** Calls the built-in query behind `preload`. */
async function preloaded(who, name, tenantId) {
  const { results } = await (await apiOf('operator', tenantId))._batch([[name, '']], { token: tokens[who] });
  return results[0].code ?? JSON.parse(results[0]);
}
const ended = (call) =>
  call.then(
    (value) => value.result ?? value,
    (error) => error.code ?? error.message,
  );

const callable = ['query', 'mutation', 'action'];
describe.each([
  ["the client's token", callable, async (who, name, tenantId) => (await apiOf(who, tenantId))[name]({})],
  ['a token per call, from a server with the call role', callable, perCall('server')],
  ['a token per call, from an operator', callable, perCall('operator')],
  ['a live query', ['query'], live],
  ['a preloaded query', ['query'], preloaded],
  ['the HTTP API', callable, overHttp('/v1/call/')],
  ['a plain request', ['route'], overHttp('/')],
])('with %s', (_, reached, call) => {
  test.each(reached)('each caller reaches just the %s functions that it may', async (kind) => {
    const [found, wanted] = [{}, {}];
    const tryAll = async (who) => {
      for (const tenantId of [1, 2]) {
        for (const access of accessesOf(kind)) {
          const cell = `${who}: ${access} in tenant ${tenantId}`;
          found[cell] = await ended(call(who, `${kind}_${access}`, tenantId));
          wanted[cell] = expected(who, kind, access, tenantId);
        }
      }
    };
    await Promise.all(Object.keys(tokens).map(tryAll));
    expect(found).toEqual(wanted);
  });
});

test.each(callable)('a token per call to a %s needs a client that covers the tenant', async (kind) => {
  const name = `${kind}_plain`;
  expect(await ended(perCall('user')('neighbour', name, 2))).toBe('PermissionDenied');
  expect(await ended(perCall('visitor')('neighbour', name, 2))).toBe('Unauthenticated');
  expect(await ended(perCall('visitor')('user', name, 1))).toBe('user call 1 users');
});

// The SDK does not get this far, because it first asks for the function's kind.
test.each([
  ['user', 'PermissionDenied'],
  ['visitor', 'Unauthenticated'],
])("a %s's connection for actions refuses another tenant's token", async (who, code) => {
  const socket = new WebSocket(cluster.endpoint(0) + actionsPath, { ca: cluster.ca });
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  const head = { id: 1, tenantId: 2, name: 'action_plain', token: tokens.neighbour };
  for (const frame of [tokens[who] ?? '', `${JSON.stringify(head)}\n{}`]) socket.send(Buffer.from(frame));
  for await (const [frame] of on(socket, 'message')) {
    const { result } = JSON.parse(String(frame).split('\n')[0]);
    if (result) return expect(result).toMatchObject({ failure: { code } });
  }
});

test.each(['/route_public', '/v1/call/query_public'])(
  'over TLS, %s refuses a plain page of its own host',
  async (path) => {
    const statusFrom = async (scheme) =>
      (await post(path, {}, undefined, { origin: cluster.endpoint(0, scheme) }, 0)).status;
    expect([await statusFrom('https'), await statusFrom('http')]).toEqual([200, 403]);
  },
);

test('a visitor reaches nothing but functions', async () => {
  const visitor = await cluster.connect({ token: undefined });
  const notes = visitor.tenant(1).table('notes');
  const calls = [
    notes.query({}),
    notes.insert({ id: 1 }),
    notes.watch()[Symbol.asyncIterator]().next(),
    visitor.query({ table: '$tenants' }),
    visitor.exec({ type: 'Checkpoint' }),
    visitor.tenant(1).schedule('later', { afterMs: 1 }, 'mutation_public', {}),
  ];
  expect(await Promise.all(calls.map(ended))).toEqual(calls.map(() => 'Unauthenticated'));
  const answers = [
    await post('/v1/exec', { type: 'Checkpoint' }),
    await post('/v1/query', { tenantId: 1, table: 'notes' }),
    await cluster.http('GET', '/status'),
  ];
  expect(answers.map(({ status }) => status)).toEqual([401, 401, 401]);
});

test('without publicTenants, nothing is public', async () => {
  const closed = await startPublicCluster(1, functions, { publicTenants: [] });
  cluster.clients.push(closed.cluster);
  for (const kind of callable) {
    expect(await ended(closed.db.tenant(1).functions()[`${kind}_public`]({}, { token: null }))).toBe('Unauthenticated');
    expect((await closed.post(`/v1/call/${kind}_public?tenantId=1`, {})).status).toBe(401);
  }
  expect((await closed.post('/route_public', {})).status).toBe(401);
  expect(await ended(closed.apiOf(undefined))).toBe('Unauthenticated');
});
