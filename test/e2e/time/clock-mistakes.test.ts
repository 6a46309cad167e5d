import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Database } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Machines } from '../../../packages/drill/src/rig/machines.ts';
import { cliInProcess } from '../../support/cli.ts';
import { createCluster, type TestCluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { until } from '../../support/wait.ts';

// One cluster goes through a clock mistake of ten years and is then restored. The tests run in order.

vi.setConfig({ testTimeout: 180_000, hookTimeout: 180_000 });

const decadeMs = 10 * 365 * 86_400_000;
const directory = temporaryDirectory();
const machines = new Machines(directory.path);
let cluster: TestCluster;
let db: Database;

const create = (name: string, nodes: number) =>
  createCluster({ nodes, directory: join(directory.path, name), environment: machines.environment });
const open = () => connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
const rows = () => db.tenant(1).table('t');
const isInFuture = async () => (await rows().upsert({ id: 0 })).timestamp / 1000 > Date.now() + decadeMs / 2;

function shiftClocks(clockShiftMs: number): void {
  for (const { replica } of cluster.members) machines.set(replica, { clockShiftMs });
}

async function close(): Promise<void> {
  await db?.close();
  await cluster?.close();
}

beforeAll(async () => {
  cluster = await create('original', 3);
  cluster.startAll();
  await cluster.converged();
  db = await open();
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
});
afterAll(async () => {
  await close();
  directory.remove();
});

async function expectReported(metric: string, text: string): Promise<void> {
  for (const { admin, replica } of cluster.members) {
    const scrape = async () => (await fetch(`http://127.0.0.1:${admin}/metrics`)).text();
    await until(`${metric} is set`, async () =>
      new RegExp(`^kimberlite_${metric} 3153\\d{5}$`, 'm').test(await scrape()),
    );
    await until('it is logged', () => cluster.logTail(replica, 1000).includes(text));
  }
  expect((await cliInProcess(['status', '--endpoints', cluster.endpoints.join()])).out).toContain(text);
}

/** Abandons a lock and takes it again: it must come free, and not before its TTL. Returns the new token. */
async function outwaitLock(meanwhile?: () => Promise<void>): Promise<number> {
  const holder = await open();
  const askedMs = performance.now();
  await holder
    .tenant(1)
    .lock('job', { ttlMs: 1500 })
    .finally(() => holder.close());
  await meanwhile?.();
  const lock = await db.tenant(1).lock('job', { timeoutMs: 60_000 });
  expect(performance.now() - askedMs).toBeGreaterThanOrEqual(1500);
  await lock.release();
  return lock.token;
}

test('a jump of all clocks is reported and ends no lease', async () => {
  await rows().insert({ id: 1 }, { ttlMs: 3_600_000 });
  shiftClocks(decadeMs);
  await expectReported('clock_jump_seconds', 'is being ignored');
  expect(await isInFuture()).toBe(false);
  expect(await rows().get({ id: 1 })).not.toBeNull();
});

test('restarting a majority accepts the jump', async () => {
  for (const replica of [0, 1]) {
    await cluster.signal(replica, 'SIGTERM');
    cluster.start(replica);
    await cluster.converged();
  }
  await until('timestamps follow the clocks', isInFuture);
  expect(cluster.logTail(0, 1000)).toContain('the clock is far past');
  await until('the third node follows', () => cluster.logTail(2, 1000).includes('now follows it'));
});

test('after the clocks are corrected, a rate quota refills', async () => {
  shiftClocks(0);
  await expectReported('log_time_ahead_seconds', 'the log is ahead of the clock');
  await db.createTenant({ tenantId: 2, name: 'two', quotaCommandsPerSecond: 1 });
  await db.tenant(2).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  await vi.waitFor(() => db.tenant(2).table('t').upsert({ id: 1 }), { timeout: 30_000 });
});

test('a lock expires across a failover', async () => {
  await outwaitLock(async () => cluster.signal(await cluster.primary(), 'SIGKILL'));
  expect(await isInFuture()).toBe(true);
});

test('each restore of a backup from the future expires locks and has fresh positions', async () => {
  const backup = join(directory.path, 'backup');
  const source = join(directory.path, 'original', `node-${await cluster.primary()}`);
  expect(await cliInProcess(['backup', source, backup])).toMatchObject({ code: 0 });
  let lost = (await rows().upsert({ id: 0 })).position;
  // The second cluster starts with two of its three nodes.
  for (const { name, nodes, started } of [
    { name: 'first', nodes: 1, started: 1 },
    { name: 'second', nodes: 3, started: 2 },
  ]) {
    await close();
    cluster = await create(name, nodes);
    for (const { replica, config } of cluster.members.slice(0, started)) {
      rmSync(join(directory.path, name, `node-${replica}`), { recursive: true });
      expect(await cliInProcess(['restore', backup, '--config', config])).toMatchObject({ code: 0 });
      cluster.start(replica);
    }
    db = await open();
    expect(await outwaitLock()).toBeGreaterThan(lost);
    const { position } = await rows().upsert({ id: 0 });
    await expect(rows().delete({ id: 0 }, { ifVersion: lost })).rejects.toMatchObject({ code: 'PreconditionFailed' });
    await expect(rows().watch({ from: lost })[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'Resync' });
    lost = position;
  }
});
