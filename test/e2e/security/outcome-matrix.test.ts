import { encodeUtf8, sha256Hasher } from '@kimberlite/base';
import { defineFunctions, mutation, query, z } from '@kimberlite/functions';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

// The second half of the authorization matrix: what errors and replays show to the callers that matrix.test.ts lets in.

const hidden = 'ada@hidden';
const fail = ({ tx }) => {
  throw new Error(tx.table('secret').get({ id: 1 }).text);
};
const functions = defineFunctions({
  look: query(z.any(), fail),
  fail: mutation(z.any(), fail),
  copy: mutation(z.any(), ({ tx }) => void tx.table('secret').insert({ ...tx.table('secret').get({ id: 1 }), id: 2 })),
  add: mutation(z.int(), ({ tx }, id) => void tx.table('notes').insert({ id })),
  reveal: mutation(z.any(), () => hidden, { role: 'admin' }),
});
const names = Object.keys(functions);
const lists = { all: undefined, secret: [...names, 'notes', 'secret'], notes: [...names, 'notes'] };
const callers = Object.keys(lists).flatMap((list) =>
  ['call', 'read', 'write', 'admin'].map((role) => `${list} ${role}`),
);

let cluster;
let admin;
const logins = new Map();

async function start(settings = {}) {
  const started = await SecureCluster.format(1);
  started.functions = functions;
  await started.restart(0, { tlsMode: 'allow', ...settings });
  return started;
}

async function connectAs(to, caller) {
  const [list, role, subject] = caller.split(' ');
  const token = await to.token({ role, tenantId: 1, subject, tables: lists[list] });
  return { token, tenant: (await to.connect({ token })).tenant(1) };
}

/** `caller` is a list's name, a role and perhaps a subject. */
function login(caller) {
  if (!logins.has(caller)) logins.set(caller, connectAs(cluster, caller));
  return logins.get(caller);
}

async function post({ token }, path, body, key) {
  const headers = {
    'content-type': 'application/json',
    authorization: `Bearer ${token}`,
    ...(key && { 'idempotency-key': key }),
  };
  const response = await fetch(`${cluster.endpoint(0, 'http')}/v1/${path}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  });
  return response.text();
}

beforeAll(async () => {
  cluster = await start();
  await cluster.settled();
  const db = await cluster.connect();
  await createNotes(db, 1);
  admin = db.tenant(1);
  await admin.createTable('secret', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  await admin.createIndex('secret', 'by_text', { columns: ['text'], unique: true });
  await admin.table('secret').insert({ id: 1, text: hidden });
});
afterAll(() => cluster.close());

const shown = ({ code, message, details }) => JSON.stringify({ code, message, details });
const routes = {
  SDK: ({ tenant }, name) => tenant.functions()[name](null).catch(shown),
  HTTP: (caller, name) => post(caller, `call/${name}`, null),
  replay: ({ tenant }, name) => tenant.functions()[name](null, { idempotencyKey: name }).catch(shown),
  'HTTP replay': (caller, name) => post(caller, `call/${name}`, null, name),
  live: async ({ tenant }, name) => {
    const live = tenant.functions()[name].live(null);
    onTestFinished(live.subscribe(() => {}));
    await until('the live call fails', () => Boolean(live.getSnapshot().error));
    return shown(live.getSnapshot().error);
  },
};
const errors = [
  ...['SDK', 'HTTP', 'live'].map((route) => ['look', route, 'FunctionFailed', ['all read', 'all write', 'all admin']]),
  ...['SDK', 'HTTP', 'replay', 'HTTP replay'].flatMap((route) => [
    ['fail', route, 'FunctionFailed', ['all write', 'all admin']],
    ['copy', route, 'UniqueViolation', ['all write', 'all admin', 'secret write', 'secret admin']],
  ]),
];

it.each(errors)('the error of %s by %s quotes a row only to its readers', async (name, route, code, readers) => {
  const saw = [];
  for (const caller of callers.filter((each) => name === 'look' || !each.endsWith('read'))) {
    const text = await routes[route](await login(`${caller} ada`), name);
    expect(text, caller).toContain(code);
    if (text.includes(hidden)) saw.push(caller);
  }
  expect(saw).toEqual(readers);
});

let lastId = 0;
function insertOnce({ tenant }, id, value, idempotencyKey) {
  const run = (tx) => {
    tx.table('notes').insert({ id });
    return value;
  };
  return tenant.transact(run, { idempotencyKey }).catch(({ code }) => code);
}

const writers = Object.keys(lists).flatMap((list) => [`${list} write ada`, `${list} write bob`, `${list} write`]);
const withList = (list) => writers.filter((writer) => writer.startsWith(list));

it.each([
  ['all write ada', withList('all')],
  ['all admin', withList('all')],
  ['secret write ada', ['all write ada', ...withList('secret')]],
  ['notes write ada', ['all write ada', 'secret write ada', ...withList('notes')]],
  ['notes write', withList('notes')],
])('the key of a transaction by %s is replayed or refused, and never runs twice', async (owner, allowed) => {
  expect(await insertOnce(await login(owner), ++lastId, hidden, owner)).toBe(hidden);
  const id = ++lastId;
  for (const writer of writers) {
    const caller = await login(writer);
    const expected = allowed.includes(writer) ? hidden : 'DuplicateIdempotencyId';
    expect(await insertOnce(caller, id, 'own', owner), writer).toBe(expected);
    const thrown = caller.tenant.transact(() => Promise.reject(new Error('no')), { idempotencyKey: owner });
    expect(await thrown.catch(({ code }) => code), writer).toBe(expected);
    const command = { type: 'Transaction', tenantId: 1, result: '', fingerprint: 'transact' };
    expect(await post(caller, 'exec', command, owner), writer).toContain(expected);
  }
  expect(await admin.table('notes').get({ id })).toBeNull();
});

it('replays a mutation only to a token that may call it', async () => {
  const reveal = async (caller) => routes.replay(await login(caller), 'reveal');
  const first = await reveal('all admin ada');
  expect(await reveal('notes admin ada')).toMatchObject({ result: hidden, position: first.position });
  for (const role of ['call', 'write']) expect(await reveal(`all ${role} ada`)).toContain('PermissionDenied');
});

it.each(['all write bob', 'notes write bob'])("%s can neither read nor supply a mutation's outcome", async (writer) => {
  const fingerprint = sha256Hasher(encodeUtf8(JSON.stringify(['reveal', 'null'])));
  const command = { type: 'Transaction', tenantId: 1, result: '1', fingerprint };
  await admin.functions().reveal(null, { idempotencyKey: `read ${writer}` });
  expect(await post(await login(writer), 'exec', command, `read ${writer}`)).toContain('DuplicateIdempotencyId');
  await post(await login(writer), 'exec', command, `supply ${writer}`);
  const call = admin.functions().reveal(null, { idempotencyKey: `supply ${writer}` });
  await expect(call).rejects.toMatchObject({ code: 'DuplicateIdempotencyId' });
});

it('retries take effect once across the upgrade to protocol version 4, a restart and new tokens', async () => {
  const held = await start({ protocolVersionMax: '3' });
  onTestFinished(() => held.close());
  await until('version 3 is in force', async () => (await held.status()).replicas[0].versionInForce === 3);
  const db = await held.connect();
  const notes = await createNotes(db, 1);
  const attempt = async (id, key) => {
    const caller = await connectAs(held, 'notes write ada');
    await caller.tenant.functions().add(-key, { idempotencyKey: `${key}` });
    return insertOnce(caller, id, id, `${key}`);
  };
  expect(await attempt(1, 1)).toBe(1);
  await held.restart(0);
  await held.settled();
  expect([await attempt(9, 1), await attempt(2, 2)]).toEqual([1, 2]);
  await held.restart(0);
  expect([await attempt(9, 1), await attempt(9, 2)]).toEqual([1, 2]);
  expect(await insertOnce(await connectAs(held, 'secret write bob'), 9, 9, '2')).toBe('DuplicateIdempotencyId');
  expect((await notes.query({})).rows.map(({ id }) => id)).toEqual([-2, -1, 1, 2]);
});
