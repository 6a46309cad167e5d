import { connect, type Database, type Lock } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

// Row expiry and locks on real nodes, through failovers and a full restart.

vi.setConfig({ testTimeout: 120_000 });

let cluster: TestCluster;
let db: Database;

beforeAll(async () => {
  cluster = await startCluster();
  db = await cluster.connect();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
}, 120_000);
afterAll(() => cluster?.destroy());

const rows = () => db.tenant(1).table('t');
const isGone = async (id: number): Promise<boolean> => (await rows().get({ id })) === null;

/** Kills the primary and returns its replica number. */
async function killPrimary(): Promise<number> {
  const primary = await cluster.primary();
  await cluster.signal(primary, 'SIGKILL');
  return primary;
}

test('a row of an idle cluster expires by itself, and not early', async () => {
  const askedMs = performance.now();
  await rows().insert({ id: 1 }, { ttlMs: 700 });
  await until('the row has expired', () => isGone(1));
  expect(performance.now() - askedMs).toBeGreaterThanOrEqual(700);
  const primary = await cluster.status(await cluster.primary());
  const metrics = await (await fetch(`${primary?.adminUrl}/metrics`)).text();
  expect(metrics).toMatch(/^kimberlite_rows_expired_total 1$/m);
  expect(Number(/^kimberlite_rows_expired_late_seconds_total (.*)$/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(0);
});

test('a row expires though the primary that armed its timer is gone', async () => {
  const askedMs = performance.now();
  await rows().insert({ id: 2 }, { ttlMs: 3000 });
  const killed = await killPrimary();
  await until('the row has expired', () => isGone(2));
  expect(performance.now() - askedMs).toBeGreaterThanOrEqual(3000);
  cluster.start(killed);
  await cluster.converged();
});

test('a row that falls due while all nodes are down expires after their restart', async () => {
  await rows().insert({ id: 3 }, { ttlMs: 1500 });
  await Promise.all([0, 1, 2].map((replica) => cluster.signal(replica, 'SIGKILL')));
  cluster.startAll();
  await cluster.converged();
  await until('the row has expired', () => isGone(3));
});

test('a lock survives a failover, and passes to a waiter with a greater token', async () => {
  const tenant = db.tenant(1);
  const first = await tenant.lock('job', { ttlMs: 4000 });
  const killed = await killPrimary();
  let second: Lock | null = null;
  const waiting = tenant.lock('job', { ttlMs: 4000, timeoutMs: 60_000 }).then((lock) => {
    second = lock;
    return lock;
  });
  const expiresAt = async (): Promise<number> => {
    const row = await tenant.table('_locks').get({ name: 'job' }, { select: ['$expiresAt'] });
    return Number(row?.['$expiresAt']);
  };
  const before = await expiresAt();
  await until('the lock has been renewed past its TTL', async () => (await expiresAt()) > before + 4e6);
  expect(second).toBeNull();
  expect(first.lost.aborted).toBe(false);
  await first.release();
  const next = await waiting;
  expect(next.token).toBeGreaterThan(first.token);
  expect(first.lost.aborted).toBe(false);
  await next.release();
  cluster.start(killed);
  await cluster.converged();
});

test('an abandoned lock expires, and a holder notices that its lock was deleted', async () => {
  const other = await connect({ endpoints: cluster.endpoints });
  const left = await other.tenant(1).lock('left', { ttlMs: 1000 });
  await other.close();
  const mine = await db.tenant(1).lock('left', { ttlMs: 1000 });
  expect(mine.token).toBeGreaterThan(left.token);
  await until('the closed holder reports the loss', () => left.lost.aborted);
  await db.tenant(1).table('_locks').delete({ name: 'left' });
  await until('the loss is noticed', () => mine.lost.aborted);
  await mine.release();
  await expect(db.tenant(1).lock('left', { ttlMs: 5 })).rejects.toMatchObject({ code: 'InvalidCommand' });
});
