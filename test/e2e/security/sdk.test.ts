import { inspect } from 'node:util';
import { generateSigningKey } from '@kimberlite/auth';
import { clusterStatus } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

trackConcurrentTests();

let cluster;
let admin;
beforeAll(async () => {
  // These nodes accept TLS but advertise ws://, as during a migration.
  cluster = await SecureCluster.start(3, { tlsMode: 'prefer' });
  admin = await cluster.connect();
}, 60_000);
afterAll(() => cluster.close());

const forged = () => cluster.token({ key: generateSigningKey().privateKey });
const unauthenticated = { code: 'Unauthenticated', outcome: 'not-applied', retryable: false };

async function notesWith(tenantId, token) {
  await createNotes(admin, tenantId);
  const db = await cluster.connect({ token });
  cleanUp(() => db.close());
  return { db, notes: db.tenant(tenantId).table('notes') };
}

test('connect rejects a missing or bad token without waiting for its timeout', async () => {
  const refreshed = vi.fn(forged);
  for (const token of [undefined, '', 'junk', await forged(), refreshed, () => Promise.reject(new Error('down'))]) {
    await expect(cluster.connect({ token, connectTimeoutMs: Infinity })).rejects.toMatchObject(unauthenticated);
  }
  expect(refreshed).toHaveBeenCalledTimes(2);
});

test('TLS mistakes name the fix', async () => {
  await expect(cluster.connect({ tls: { ca: 'ca.pem' } })).rejects.toThrow('not its path');
  await expect(cluster.connect({ endpoints: cluster.endpoints('ws') })).rejects.toThrow('use wss://');
  const { unanswered } = await clusterStatus([cluster.endpoint()], { timeoutMs: 20_000 });
  expect(unanswered[0].trouble).toContain('ca.pem as tls.ca');
});

test('a TLS client upgrades advertised addresses and hides its token', async () => {
  const token = await cluster.token();
  const db = await cluster.connect({ endpoints: [cluster.endpoint(1)], token: `\ufeff${token}\r\n` });
  expect(db.driver.look().endpoints.toSorted()).toEqual(cluster.endpoints());
  const { replicas } = await db.status({ timeoutMs: 20_000 });
  expect(replicas.map(({ endpoint, via }) => [endpoint, via.slice(0, 4)])).toEqual(
    cluster.endpoints('ws').map((url) => [url, 'wss:']),
  );
  expect(inspect(db, { depth: Infinity, showHidden: true })).not.toContain(token);
});

test('denied calls leave their neighbours and the issue order intact', async () => {
  const { db, notes } = await notesWith(1, await cluster.token({ role: 'write', tenantId: 1 }));
  const foreign = db.tenant(9).table('notes');
  const read = async () => (await notes.get({ id: 1 })).text;
  const write = (text) => notes.upsert({ id: 1, text }).then(() => 'ok');
  const calls = [
    write('a'),
    foreign.insert({ id: 1 }),
    db.deleteTenant(1),
    write('b'),
    read(),
    db.deleteTenant(1),
    read(),
    foreign.get({ id: 1 }),
    write('c'),
    read(),
    foreign.watch().batches().next(),
  ];
  const results = await Promise.all(calls.map((call) => call.catch(({ code }) => code)));
  const no = 'PermissionDenied';
  expect(results).toEqual(['ok', no, no, 'ok', 'b', no, 'b', no, 'ok', 'c', no]);
});

test('one-second tokens lose no write, change or lock under load', async () => {
  const token = vi.fn(() => cluster.token({ role: 'write', tenantId: 2, ttlMs: 1000 }));
  const { db, notes } = await notesWith(2, token);
  const lock = await db.tenant(2).lock('leader');
  const changes = notes.watch()[Symbol.asyncIterator]();
  let next = 0;
  const lane = async () => {
    while (token.mock.calls.length < 5) await notes.insert({ id: next++ });
  };
  await Promise.all(Array.from({ length: 8 }, lane));
  const seen = [];
  while (seen.length < next) seen.push((await changes.next()).value);
  expect(seen.map(({ after }) => after.id)).toEqual([...seen.keys()]);
  expect(new Set(seen.map(({ session }) => session)).size).toBe(1);
  expect(lock.lost.aborted).toBe(false);
  await lock.release();
});

test.concurrent('writes continue when the identity changes, and changes back', async () => {
  let count = 0;
  const { notes } = await notesWith(3, () => cluster.token({ subject: `user ${count++ % 2}`, ttlMs: 1000 }));
  for (let id = 0; count < 4; id++) {
    // On a slow machine a token can expire with a write in flight.
    await notes.insert({ id }).catch(({ code }) => expect(code).toBe('SessionEvicted'));
  }
});

test.concurrent('a failed refresh ends calls and watches, and a later call logs in again', async () => {
  const token = vi.fn(() => cluster.token({ ttlMs: 1000 }));
  const { notes } = await notesWith(4, token);
  const changes = notes.watch()[Symbol.asyncIterator]();
  await notes.insert({ id: 1 });
  await changes.next();
  token.mockImplementation(forged);
  await expect(changes.next()).rejects.toMatchObject(unauthenticated);
  await expect(notes.insert({ id: 2 })).rejects.toMatchObject(unauthenticated);
  token.mockImplementation(() => cluster.token());
  await until('a write succeeds', () => notes.insert({ id: 2 }).catch(() => false));
});
