import { once } from 'node:events';
import { connect } from 'node:net';
import { generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import { encodeChangeFilter, encodeCommands } from '@kimberlite/wire';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { randomId } from '../../support/nodes.ts';
import { RawClient, request } from '../../support/raw-client.ts';
import { createNotes, SecureCluster } from '../../support/secure-cluster.ts';
import { until } from '../../support/wait.ts';

const insert = (tenantId, id) => ({ type: 'Insert', tenantId, table: 'notes', row: { id } });

// These two suites mostly wait for timeouts, so they run side by side.
describe.concurrent('an authenticated connection', () => {
  let cluster;
  let db;
  beforeAll(async () => {
    cluster = await SecureCluster.start(1);
    db = await cluster.connect();
    await createNotes(db, 1);
  });
  afterAll(() => cluster.close());

  it("cannot use another identity's session or receive its replies, but keeps its own across a refresh", {
    concurrent: false,
  }, async () => {
    const client = randomId();
    const login = async (subject) =>
      cluster.hello(await cluster.token({ role: 'write', tenantId: 1, subject }), { client });
    const owner = await login('ada');
    const write = request(await owner.register(), 1, encodeCommands([insert(1, 1)]));
    const other = await login('bob');
    await other.next('welcome');
    owner.send([write]);
    const original = await owner.next('reply');
    expect(original.reply.type).toBe('outcome');
    other.send([write]);
    expect([(await other.next('reply')).reply.type, (await other.next('reply')).reply.type]).toEqual([
      'refused',
      'evicted',
    ]);
    const refreshed = await login('ada');
    refreshed.send([write]);
    expect(await refreshed.next('reply')).toEqual(original);
  });

  it("gets no notice about another tenant's quota, although they share a session number", {
    concurrent: false,
  }, async () => {
    await createNotes(db, 2, { quotaRows: 1 });
    const pair = await Promise.all([1, 2].map(async (tenantId) => cluster.hello(await cluster.token({ tenantId }))));
    await Promise.all(pair.map((raw) => raw.next('welcome')));
    const sessions = await Promise.all(pair.map((raw) => raw.register()));
    expect(sessions[0]).toBe(sessions[1]);
    pair[1].send([request(sessions[1], 1, encodeCommands([insert(2, 1)]))]);
    expect((await pair[1].next('notice')).message).toContain('tenant 2');
    pair[0].send([{ type: 'status' }]);
    expect((await pair[0].next('status')).row).toMatchObject({ dataDir: '', pid: 0, stateHash: '', recentHashes: [] });
    expect(pair[0].received).toEqual([]);
  });

  it('cannot leave a write behind for a weaker token to release', { concurrent: false }, async () => {
    const client = randomId();
    const login = async (role) => cluster.hello(await cluster.token({ role, tenantId: 1, subject: 'eve' }), { client });
    const writer = await login('write');
    const session = await writer.register();
    writer.send([request(session, 2, encodeCommands([insert(1, 99)])), { type: 'status' }]);
    await writer.next('status');
    writer.close();
    const reader = await login('read');
    await reader.next('welcome');
    reader.send([request(session, 1, encodeCommands([{ type: 'Query', tenantId: 1, table: 'notes' }]))]);
    expect((await reader.next('reply')).reply.type).toBe('outcome');
    await expect(db.exec(insert(1, 99))).resolves.toHaveProperty('position');
  });

  it('cannot open more sessions by sending another hello', { concurrent: false }, async () => {
    const more = [{ type: 'hello', protocolVersion: 2, client: randomId(), cluster: null }];
    expect((await (await cluster.hello(await cluster.token(), { more })).next('error')).message).toContain(
      'second hello',
    );
  });

  it('ends when its token expires', { concurrent: false }, async () => {
    const raw = await cluster.hello(await cluster.token({ ttlMs: 2000 }));
    await raw.next('welcome');
    expect(await raw.next('error')).toMatchObject({
      code: 'unauthenticated',
      message: expect.stringContaining('expired'),
    });
    await raw.closed;
  });

  it('ends when its signing key is removed, and a damaged key file changes nothing', {
    concurrent: false,
  }, async () => {
    const next = generateSigningKey();
    const token = await cluster.token({ key: next.privateKey });
    const isAccepted = async () => (await cluster.http('GET', '/status', token)).status === 200;
    expect(await isAccepted()).toBe(false);
    cluster.write('auth-keys.pem', cluster.signingKey.publicKey + next.publicKey);
    await until('the new key is trusted', isAccepted);
    const raw = await cluster.hello(token);
    cluster.write('auth-keys.pem', cluster.signingKey.publicKey + next.publicKey.slice(0, 70));
    await until('it is reported', async () =>
      (await cluster.http('GET', '/status', token)).body.includes('damaged key'),
    );
    expect(raw.received.map(({ type }) => type)).toEqual(['welcome']);
    cluster.write('auth-keys.pem', cluster.signingKey.publicKey);
    expect((await raw.next('error')).code).toBe('unauthenticated');
  });
});

describe.concurrent('connections that have not logged in', () => {
  let cluster;
  beforeAll(async () => {
    cluster = await SecureCluster.start(1, { clientsMax: '1000' });
  });
  afterAll(() => cluster.close());

  it('are limited in size', { concurrent: false }, async () => {
    const raw = await cluster.open();
    raw.sendBytes(new Uint8Array(100_000));
    await raw.closed;
    expect(cluster.log.map(({ message }) => message)).toContainEqual(
      expect.stringContaining('32768 bytes before login'),
    );
  });

  it('are limited in number and time, and do not lock out a client', { concurrent: false }, async () => {
    const silent = await cluster.open();
    const closed = [];
    for (let i = 0; i < 530; i++) {
      const socket = connect(cluster.basePort, '127.0.0.1')
        .on('error', () => {})
        .resume();
      closed.push(new Promise((resolve) => socket.once('close', resolve)));
      await once(socket, 'connect');
      // Half of them start a TLS handshake and never finish it.
      if (i % 2 === 0) socket.write(Uint8Array.of(0x16));
    }
    await until('some are dropped', () => cluster.log.some(({ line }) => line.includes('512 are waiting to log in')));
    expect(await (await cluster.connect()).createTenant({ tenantId: 1, name: 'one' })).toHaveProperty('position');
    await Promise.all([...closed, silent.closed]);
  });
});

it('a revocation ends watches on every node before the next change, and survives a restart', async () => {
  const cluster = await SecureCluster.start(3);
  onTestFinished(() => cluster.close());
  const db = await cluster.connect();
  const { position } = await (await createNotes(db, 1)).insert({ id: 1 });
  const token = await cluster.token({ role: 'read', tenantId: 1 });
  const more = [
    {
      type: 'watch',
      watch: 1,
      after: position - 1,
      credit: 8,
      body: encodeChangeFilter({ tenantId: 1, table: 'notes' }),
    },
  ];
  const loginEverywhere = () => Promise.all(cluster.replicas.map((replica) => cluster.hello(token, { replica, more })));
  const watchers = await loginEverywhere();
  for (const raw of watchers) await raw.next('changes');
  await Promise.all([
    db.exec({ type: 'RevokeTokens', tokenId: readUnverifiedToken(token).tokenId }),
    db.exec(insert(1, 2)),
  ]);
  for (const raw of watchers) {
    expect((await raw.next('error')).message).toContain('revoked');
    await raw.closed;
    expect(raw.received.filter(({ type }) => type === 'changes')).toEqual([]);
  }
  for (const replica of cluster.replicas) await cluster.restart(replica);
  for (const raw of await loginEverywhere()) expect((await raw.next('error')).message).toContain('revoked');
});

it('neither a backup without the key nor tunnels without a token keep a client out', async () => {
  const cluster = await SecureCluster.start(3, { clientsMax: '8' });
  onTestFinished(() => cluster.close());
  const { primary } = await cluster.status();
  const [stale, gateway] = cluster.replicas.filter((replica) => replica !== primary);
  const tunnel = () => RawClient.open(`${cluster.endpoint(gateway)}/?replica=${primary}`, {}, { ca: cluster.ca });
  cluster.clients.push(...(await Promise.all(Array.from({ length: 12 }, tunnel))));
  cluster.write('stale.pem', generateSigningKey().publicKey);
  await cluster.restart(stale, { authKeys: cluster.path('stale.pem') });
  await expect(cluster.connect({ endpoints: [cluster.endpoint(stale)] })).rejects.toMatchObject({
    code: 'Unauthenticated',
  });
  await expect(
    cluster.connect({ endpoints: [cluster.endpoint(stale), cluster.endpoint(gateway)] }),
  ).resolves.toBeDefined();
});
