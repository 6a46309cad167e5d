import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { getEventListeners } from 'node:events';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import {
  clusterStatus,
  connect,
  type Database,
  KimberliteError,
  type Tenant,
  type WriteOptions,
} from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

let server: OneNodeServer;
let db: Database;

beforeEach(async () => {
  server = await OneNodeServer.start(await freePort());
  db = await connect({ endpoints: [server.endpoint] });
});
afterEach(async () => {
  await db.close();
  await server.stop();
});

async function failureOf(call: Promise<unknown>): Promise<KimberliteError> {
  const error = await call.then(
    () => null,
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof KimberliteError)) throw new Error(`a KimberliteError was expected, not ${String(error)}`);
  return error;
}

async function clinic() {
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  const tenant = db.tenant(1);
  await tenant.createTable('patients', {
    columns: { id: 'int', name: 'text', born: 'timestamp?' },
    primaryKey: ['id'],
  });
  return tenant.table('patients');
}

describe('the SDK over real sockets', () => {
  it('get rejects a partial key that matches several rows', async () => {
    await clinic();
    const columns = { ward: 'int', bed: 'int' } as const;
    await db.tenant(1).createTable('beds', { columns, primaryKey: ['ward', 'bed'] });
    const beds = db.tenant(1).table('beds');
    await Promise.all([beds.insert({ ward: 1, bed: 1 }), beds.insert({ ward: 1, bed: 2 })]);
    expect(await beds.get({ ward: 1, bed: 2 })).toEqual({ ward: 1, bed: 2 });
    expect((await failureOf(beds.get({ ward: 1 }))).message).toContain('every column of the primary key');
  });

  it('rejects an async transaction callback, and sends none of its writes', async () => {
    const patients = await clinic();
    const build = async (tx: Parameters<Parameters<Tenant['transaction']>[0]>[0]) => {
      tx.table('patients').insert({ id: 1, name: 'Ada' });
      await patients.get({ id: 1 });
      tx.table('patients').insert({ id: 2, name: 'Bob' });
    };
    const refused = await failureOf(db.tenant(1).transaction((tx) => build(tx)));
    expect(refused).toMatchObject({ code: 'InvalidCommand', outcome: 'not-applied' });
    expect((await patients.query()).rows).toEqual([]);
  });

  it('runs the basic writes, reads and schema changes', async () => {
    const patients = await clinic();
    const { position, timestamp } = await patients.insert({ id: 1, name: 'Ada' }, { idempotencyKey: 'req-1' });
    expect(position).toBe(3);
    expect(timestamp).toBeGreaterThan(0);
    const again = await patients.insert({ id: 1, name: 'Ada' }, { idempotencyKey: 'req-1' });
    expect(again).toMatchObject({ position, isReplay: true });
    const updated = await patients.update({ id: 1 }, { name: 'Ada L.' }, { ifVersion: position });
    expect(await patients.get({ id: 1 }, { select: ['name', '$version'] })).toEqual({
      name: 'Ada L.',
      $version: updated.position,
    });
    await patients.upsert({ id: 2, name: 'Bob', born: '1970-01-02T00:00:00Z' });
    const { rows } = await patients.query({ where: { name: { gte: 'A' } }, orderBy: ['name'], limit: 100 });
    expect(rows).toEqual([
      { id: 1, name: 'Ada L.', born: null },
      { id: 2, name: 'Bob', born: 86_400_000_000 },
    ]);
    await patients.delete({ id: 1 });
    expect(await patients.get({ id: 1 })).toBeNull();
    expect((await db.tenant(1).tables()).length).toBe(1);
    await db.tenant(1).createIndex('patients', 'by_name', { columns: ['name'] });
    await db.tenant(1).alterTable('patients', { add: { ward: 'text?' }, rename: { born: 'birth' } });
    expect(await patients.get({ id: 2 })).toEqual({ id: 2, name: 'Bob', birth: 86_400_000_000, ward: null });
    await db.tenant(1).dropIndex('by_name');
    const aggregates = { patients: 'count', eldest: { min: 'birth' } } as const;
    await db.tenant(1).createProjection('by_ward', { table: 'patients', groupBy: ['ward'], aggregates });
    const wards = await db.tenant(1).table('by_ward').query();
    expect(wards.rows).toEqual([{ ward: null, patients: 1, eldest: 86_400_000_000 }]);
    await db.tenant(1).dropProjection('by_ward');
    await db.tenant(1).dropTable('patients');
    await db.deleteTenant(1);
  });

  // Plain JavaScript can pass it. If it were ignored, a retry would take effect twice.
  it('rejects the option idempotencyId, and suggests idempotencyKey', async () => {
    const patients = await clinic();
    const options = { idempotencyId: 'req-1' } as { idempotencyKey?: string };
    const refused = await failureOf(patients.upsert({ id: 1, name: 'Ada' }, options));
    expect(refused).toMatchObject({ code: 'InvalidCommand', outcome: 'not-applied' });
    expect(refused).toHaveProperty('message', expect.stringContaining('idempotencyKey'));
    expect(await patients.get({ id: 1 })).toBeNull();
  });

  // Plain JavaScript can pass it. If it were ignored, the write would overwrite a concurrent change.
  it('rejects an unknown option instead of writing without it', async () => {
    const patients = await clinic();
    const { position } = await patients.insert({ id: 1, name: 'Ada' });
    await patients.update({ id: 1 }, { name: 'Grace' });
    const options = { version: position } as { ifVersion?: number };
    const refused = await failureOf(patients.update({ id: 1 }, { name: 'Eve' }, options));
    expect(refused).toMatchObject({ code: 'InvalidCommand', message: expect.stringContaining('ifVersion') });
    expect(await patients.get({ id: 1 })).toMatchObject({ name: 'Grace' });
  });

  it('applies a transaction atomically, and replays its result', async () => {
    const patients = await clinic();
    const { position: version } = await patients.insert({ id: 1, name: 'Ada' });
    const tenant = db.tenant(1);
    const rename = (ifVersion: number) =>
      tenant.transaction(
        (tx) => {
          tx.require({ table: 'patients', key: { id: 1 }, version: ifVersion });
          tx.table('patients').delete({ id: 1 }).upsert({ id: 2, name: 'Ada' });
        },
        { idempotencyKey: `rename-${ifVersion}` },
      );
    const refused = await failureOf(rename(version + 1));
    expect(refused).toMatchObject({ code: 'PreconditionFailed', details: { at: 'if[0]', actualVersion: version } });
    const done = await rename(version);
    expect(done.results).toEqual([null, { inserted: true }]);
    expect(await rename(version)).toEqual({ ...done, isReplay: true });
    expect((await patients.query({ select: ['id', '$version'] })).rows).toEqual([{ id: 2, $version: done.position }]);
  });

  it('returns aggregates with the right column types', async () => {
    const patients = await clinic();
    await Promise.all([1, 2, 3].map((id) => patients.insert({ id, name: id === 3 ? 'Bob' : 'Ada' })));
    const bigints = await connect({ endpoints: [server.endpoint], ints: 'bigint' });
    const query = { groupBy: ['name'], aggregates: { n: 'count', mean: { avg: 'id' } } } as const;
    const { rows } = await bigints.tenant(1).table('patients').query(query);
    await bigints.close();
    expect(rows).toEqual([
      { name: 'Ada', n: 2n, mean: 1.5 },
      { name: 'Bob', n: 1n, mean: 3 },
    ]);
  });

  it('rejects a write that is added after the transaction callback has returned', async () => {
    const patients = await clinic();
    let late = (): unknown => undefined;
    await db.tenant(1).transaction((tx) => {
      const table = tx.table('patients').insert({ id: 1, name: 'Ada' });
      late = () => table.insert({ id: 2, name: 'Bob' });
    });
    expect(late).toThrow(/after its callback has returned/);
    expect((await patients.query()).rows).toHaveLength(1);
  });

  it('pages with a cursor', async () => {
    const patients = await clinic();
    await Promise.all(Array.from({ length: 25 }, (_, id) => patients.insert({ id, name: `n${id}` })));
    const ids: unknown[] = [];
    for (let cursor: string | undefined, page = 0; page < 10; page++) {
      const answer = await patients.query({ limit: 10, ...(cursor === undefined ? {} : { cursor }) });
      ids.push(...answer.rows.map((row) => row['id']));
      cursor = answer.cursor;
      if (cursor === undefined) break;
    }
    expect(ids).toEqual(Array.from({ length: 25 }, (_, id) => id));
  });

  it('applies concurrent calls in the order issued, in shared requests', async () => {
    const patients = await clinic();
    server.requests = 0;
    const calls: Promise<{ position: number }>[] = [];
    for (let id = 0; id < 1000; id++) calls.push(patients.insert({ id, name: 'x' }));
    const read = patients.query({ limit: 1 });
    const late = patients.update({ id: 0 }, { name: 'late' });
    const positions = (await Promise.all(calls)).map(({ position }) => position);
    expect(positions).toEqual(Array.from({ length: 1000 }, (_, i) => i + 3));
    expect((await read).rows).toMatchObject([{ id: 0, name: 'x' }]);
    await late;
    expect(server.requests).toBeLessThan(10);
  });

  it('fails with coded errors, and sends no invalid command', async () => {
    const patients = await clinic();
    await patients.insert({ id: 1, name: 'Ada' });
    const duplicate = await failureOf(patients.insert({ id: 1, name: 'Eve' }));
    expect(duplicate).toMatchObject({ code: 'DuplicateKey', outcome: 'not-applied', retryable: false });
    expect(duplicate.details['table']).toBe('patients');
    expect(duplicate.position).toBe(4);
    const stale = await failureOf(patients.update({ id: 1 }, { name: 'x' }, { ifVersion: 1 }));
    expect(stale).toMatchObject({ code: 'PreconditionFailed', details: { actualVersion: 3 } });
    const asked = server.requests;
    const invalid = await failureOf(patients.insert({ id: Number.NaN, name: 'x' }));
    expect(invalid).toMatchObject({ code: 'InvalidCommand', outcome: 'not-applied' });
    expect(await failureOf(db.query({ tenantId: 1, table: 'nowhere' }))).toMatchObject({ code: 'TableNotFound' });
    expect(await failureOf(db.query({ tenantId: 1, table: 'x', limit: -1 }))).toMatchObject({ code: 'InvalidCommand' });
    expect(server.requests).toBe(asked);
    expect(JSON.parse(JSON.stringify(duplicate))).toMatchObject({ code: 'DuplicateKey', outcome: 'not-applied' });
  });

  it('runs a list of commands in order, and continues after a rejection', async () => {
    const results = await db.exec([
      { type: 'CreateTenant', tenantId: 1, name: 'a' },
      { type: 'CreateTenant', tenantId: 1, name: 'a' },
      { type: 'CreateTenant', tenantId: 2, name: 'b' },
    ]);
    expect(results.map((result) => (result.ok ? result.position : result.error.code))).toEqual([
      1,
      'TenantAlreadyExists',
      3,
    ]);
  });

  it('returns ints as numbers or bigints, by the ints option', async () => {
    const patients = await clinic();
    await patients.insert({ id: 2n ** 60n, name: 'big' });
    await patients.insert({ id: 7, name: 'small', born: 5 });
    expect((await patients.query()).rows.map((row) => row['id'])).toEqual([7, 2n ** 60n]);
    const other = await connect({ endpoints: [server.endpoint], ints: 'bigint' });
    try {
      const { rows } = await other.tenant(1).table('patients').query();
      expect(rows[0]).toEqual({ id: 7n, name: 'small', born: 5 });
    } finally {
      await other.close();
    }
  });

  it('resends a write after its connection breaks, and applies it once', async () => {
    const patients = await clinic();
    server.mute = true;
    const call = patients.insert({ id: 1, name: 'Ada' });
    await new Promise((resolve) => setImmediate(resolve));
    server.cut();
    server.mute = false;
    await call;
    expect((await patients.query()).rows.length).toBe(1);
    expect(server.connections).toBeGreaterThan(1);
  });

  it('rejects invalid options without affecting other calls', async () => {
    const patients = await clinic();
    const wrong = [{ consistency: 'strong' }, { consistency: { atLeast: -1 } }, { consistency: { atLeast: 0.5 } }];
    const others = [{ timeoutMs: Number.NaN }, { timeoutMs: -1 }, { timeoutMs: '5' }];
    for (const options of [...wrong, ...others] as { timeoutMs?: number }[]) {
      expect(await failureOf(patients.get({ id: 1 }, options))).toMatchObject({
        code: 'InvalidCommand',
        outcome: 'not-applied',
      });
    }
    expect(await patients.get({ id: 1 }, { timeoutMs: 2_000 })).toBeNull();
    await expect(connect({ endpoints: [server.endpoint], timeoutMs: Number.NaN })).rejects.toThrow('timeoutMs');
    const gone = failureOf(connect({ endpoints: [server.endpoint], signal: AbortSignal.abort() }));
    expect(await gone).toMatchObject({ code: 'Aborted', outcome: 'not-applied' });
  });

  // Otherwise `connect` and a watch would throw later, where the caller cannot catch it.
  it('rejects an AbortController as the signal, and names the fix', async () => {
    const patients = await clinic();
    const signal = new AbortController() as unknown as AbortSignal;
    await expect(connect({ endpoints: [server.endpoint], signal })).rejects.toThrow(/pass controller\.signal/);
    const watched = patients.watch({ signal })[Symbol.asyncIterator]().next();
    for (const call of [patients.get({ id: 1 }, { signal }), watched]) {
      expect(await failureOf(call)).toMatchObject({ code: 'InvalidCommand', outcome: 'not-applied' });
    }
  });

  it('get rejects an empty or invalid key, even if the table has one row', async () => {
    const patients = await clinic();
    await patients.insert({ id: 7, name: 'Ada' });
    for (const key of [{}, 1, undefined] as { id: number }[]) {
      expect(await failureOf(patients.get(key))).toMatchObject({ code: 'InvalidCommand' });
    }
  });

  // Only the first command would take effect.
  it('rejects one idempotency key for a list of commands', async () => {
    const patients = await clinic();
    const insert = (id: number) =>
      ({ type: 'Insert', tenantId: 1, table: 'patients', row: { id, name: 'Ada' } }) as const;
    const options: WriteOptions = { idempotencyKey: 'both' };
    expect(await failureOf(db.exec([insert(1), insert(2)], options))).toMatchObject({ code: 'InvalidCommand' });
    expect((await patients.query()).rows).toEqual([]);
  });

  // Otherwise the caller would leak a connected client.
  it('does not dial if the signal aborts right after connect is called', async () => {
    const controller = new AbortController();
    const { connections } = server;
    const gone = failureOf(connect({ endpoints: [server.endpoint], signal: controller.signal }));
    controller.abort();
    expect(await gone).toMatchObject({ code: 'Aborted', outcome: 'not-applied' });
    expect(server.connections).toBe(connections);
  });

  it('adds one listener to a shared signal, and removes it afterwards', async () => {
    const patients = await clinic();
    const controller = new AbortController();
    const { signal } = controller;
    const listeners = () => getEventListeners(signal, 'abort').length;
    const reads = Array.from({ length: 50 }, () => patients.get({ id: 1 }, { signal }));
    expect(listeners()).toBe(1);
    await Promise.all(reads);
    expect(listeners()).toBe(0);
    const given = Array.from({ length: 3 }, (_, id) => failureOf(patients.insert({ id, name: 'x' }, { signal })));
    controller.abort();
    for (const failed of await Promise.all(given)) expect(failed).toMatchObject({ code: 'Aborted' });
    expect(listeners()).toBe(0);
  });

  it('reports the right outcome after a timeout or an abort', async () => {
    const patients = await clinic();
    server.mute = true;
    expect(await failureOf(patients.insert({ id: 1, name: 'x' }, { timeoutMs: 500 }))).toMatchObject({
      code: 'Timeout',
      outcome: 'unknown',
      retryable: false,
    });
    // The key keeps the same call from taking effect twice.
    const keyed = patients.insert({ id: 3, name: 'x' }, { timeoutMs: 500, idempotencyKey: 'once' });
    expect(await failureOf(keyed)).toMatchObject({ outcome: 'unknown', retryable: true });
    const controller = new AbortController();
    const aborted = failureOf(patients.insert({ id: 2, name: 'x' }, { signal: controller.signal }));
    controller.abort();
    expect(await aborted).toMatchObject({ code: 'Aborted', outcome: 'not-applied' });
    expect(await failureOf(patients.get({ id: 2 }, { signal: AbortSignal.abort() }))).toMatchObject({
      code: 'Aborted',
    });
    expect(await failureOf(patients.get({ id: 2 }, { timeoutMs: 50 }))).toMatchObject({
      code: 'Timeout',
      outcome: 'not-applied',
    });
  });

  // A large table is indexed in the background, and that build can still fail.
  it('createIndex on a large table waits for the build, and reports its failure', async () => {
    const patients = await clinic();
    const insert = (id: number) =>
      ({ type: 'Insert', tenantId: 1, table: 'patients', row: { id, name: `n${Math.min(id, 1_200)}` } }) as const;
    await db.exec(Array.from({ length: 1_201 }, (_, id) => insert(id)));
    const tenant = db.tenant(1);
    const unique = { columns: ['name'], unique: true } as const;
    await tenant.createIndex('patients', 'by_name', unique);
    await expect(patients.insert({ id: 2_000, name: 'n1200' })).rejects.toMatchObject({ code: 'UniqueViolation' });
    await tenant.dropIndex('by_name');
    await patients.insert({ id: 2_000, name: 'n1200' });
    const refused = await failureOf(tenant.createIndex('patients', 'by_name', unique));
    expect(refused).toMatchObject({
      code: 'StateTransitionFailed',
      message: expect.stringContaining('failed to build'),
    });
  });

  // The row would expire at once.
  it('rejects an expiresAt in milliseconds', async () => {
    const patients = await clinic();
    const expiresAt = Date.now() + 3_600_000;
    const rule = /expiresAt: must be in microseconds/;
    await expect(patients.insert({ id: 1, name: 'Ada' }, { expiresAt })).rejects.toThrow(rule);
    const within = db
      .tenant(1)
      .transaction((tx) => void tx.table('patients').insert({ id: 1, name: 'A' }, { expiresAt }));
    await expect(within).rejects.toThrow(rule);
    await patients.insert({ id: 1, name: 'Ada' }, { expiresAt: expiresAt * 1000 });
    expect(await patients.get({ id: 1 })).not.toBeNull();
  });

  // Otherwise no client could take the lock until its TTL has passed.
  it('releases a lock that was acquired after its caller timed out', async () => {
    await clinic();
    const tenant = db.tenant(1);
    await (await tenant.lock('a')).release();
    server.losesAnswers = true;
    expect(await failureOf(tenant.lock('a', { timeoutMs: 500, ttlMs: 3_600_000 }))).toMatchObject({
      outcome: 'unknown',
    });
    server.losesAnswers = false;
    await (await tenant.lock('a', { timeoutMs: 5_000 })).release();
  });

  it('reads with the consistency levels atLeast and local', async () => {
    const patients = await clinic();
    const { position } = await patients.insert({ id: 1, name: 'Ada' });
    expect(await patients.query({}, { consistency: { atLeast: position } })).toMatchObject({ position });
    expect(await patients.query({}, { consistency: 'local' })).toMatchObject({ staleForUs: 0 });
  });

  it('retries a read at a time that the cluster has not quite reached', async () => {
    const patients = await clinic();
    await patients.insert({ id: 1, name: 'Ada' });
    const soon = { timestamp: (server.op + 2) * 1000 };
    const found = patients.query({ at: soon });
    for (const id of [2, 3]) await patients.insert({ id, name: 'Grace' });
    expect((await found).rows).toHaveLength(3);
    const later = { timestamp: (server.op + 9) * 1000 };
    await expect(patients.query({ at: later })).rejects.toThrow(/or retry later/);
  });

  // After a restore, nodes of the old cluster may still be running.
  it('clusterStatus does not count a node of another cluster', async () => {
    const other = await OneNodeServer.start(await freePort());
    try {
      Object.assign(other, { cluster: 'd'.repeat(32), replica: 1 });
      const { cluster, canLose, replicas } = await clusterStatus([server.endpoint, other.endpoint]);
      expect({ cluster, canLose }).toEqual({ cluster: 'c'.repeat(32), canLose: 0 });
      expect(replicas.map((row) => row.reachable)).toEqual([true, false, false]);
    } finally {
      await other.stop();
    }
  });

  it('reports the status of every replica, including unreachable ones', async () => {
    const status = await db.status();
    expect(status).toMatchObject({ view: 0, primary: 0, canLose: 0, unanswered: [] });
    expect(status.replicas.map((row) => row.reachable)).toEqual([true, false, false]);
    expect(status.replicas[1]).toMatchObject({
      endpoint: 'ws://127.0.0.1:1',
      trouble: expect.stringContaining('ECONNREFUSED'),
    });
    // A timer with an infinite delay would fire at once.
    const patient = await db.status({ timeoutMs: Number.POSITIVE_INFINITY });
    expect(patient.replicas[0]?.reachable).toBe(true);
  });

  it('fails pending and later calls with Closed after close', async () => {
    const patients = await clinic();
    server.mute = true;
    const call = failureOf(patients.insert({ id: 1, name: 'x' }));
    await db.close();
    expect(await call).toMatchObject({ code: 'Closed', outcome: 'not-applied' });
    expect(await failureOf(patients.get({ id: 1 }))).toMatchObject({ code: 'Closed' });
    await db.close();
  });
});

describe('connecting', () => {
  it('reads the welcome after a stall during the handshake, instead of redialling', async () => {
    let dials = 0;
    const count = (): void => void dials++;
    subscribe('net.client.socket', count);
    const opening = connect({ endpoints: [server.endpoint] });
    // Wait until it has dialled.
    await new Promise<void>((resolve) => process.nextTick(resolve));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);
    const late = await opening;
    unsubscribe('net.client.socket', count);
    expect(dials).toBe(1);
    await late.close();
  });

  it('connects after a stall that exceeds connectTimeoutMs', async () => {
    const opening = connect({ endpoints: [server.endpoint], connectTimeoutMs: 800 });
    await new Promise<void>((resolve) => process.nextTick(resolve));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
    await (await opening).close();
  });

  it('fails in time if no node answers, and names the endpoints', async () => {
    const endpoint = `ws://127.0.0.1:${await freePort()}`;
    const started = performance.now();
    const error = await failureOf(connect({ endpoints: [endpoint], connectTimeoutMs: 200 }));
    expect(error).toMatchObject({ code: 'ConnectFailed', outcome: 'not-applied', retryable: true });
    expect(error.message).toContain(endpoint);
    expect(error.message).toContain('ECONNREFUSED');
    expect(performance.now() - started).toBeLessThan(2000);
  });

  it('finds the one endpoint that answers', async () => {
    const dead = `ws://127.0.0.1:${await freePort()}`;
    const other = await connect({ endpoints: [dead, server.endpoint] });
    expect((await other.query({ tenantId: 0, table: '$tenants' })).rows).toEqual([]);
    await other.close();
  });

  it('rejects missing or malformed endpoints', async () => {
    await expect(connect({ endpoints: [] })).rejects.toThrow(/endpoints/);
    await expect((connect as () => Promise<unknown>)()).rejects.toThrow(/give endpoints like/);
    await expect(connect({ endpoints: ['127.0.0.1:7001'] })).rejects.toThrow(/not a valid endpoint/);
  });

  it('fails with Aborted when the signal fires', async () => {
    const endpoint = `ws://127.0.0.1:${await freePort()}`;
    const error = await failureOf(connect({ endpoints: [endpoint], signal: AbortSignal.timeout(50) }));
    expect(error.code).toBe('Aborted');
  });
});
