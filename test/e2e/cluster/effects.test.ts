import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Notice } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

// Running nodes perform each kernel effect, and do not repeat it when they replay their logs.

vi.setConfig({ testTimeout: 240_000 });

const replicas = [0, 1, 2];
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster();
}, 240_000);
afterAll(() => cluster?.destroy());

const checkpointsOf = (replica: number): readonly string[] =>
  readdirSync(join(cluster.directory, `node-${replica}`)).filter((file) => /^checkpoint-\d+\.ckp$/.test(file));

/** The number of alerts that each node has raised since it started. */
const alerts = (): Promise<number[]> =>
  Promise.all(
    replicas.map(async (replica) => {
      const url = (await cluster.status(replica))?.adminUrl;
      const metrics = await (await fetch(`${url}/metrics`)).text();
      return Number(/^kimberlite_alerts_total(?:\{[^}]*\})? (\d+)/m.exec(metrics)?.[1] ?? 0);
    }),
  );

test('FlushToDisk and DeleteFile: every replica writes checkpoints, and Compact keeps only the newest', async () => {
  await using db = await connect({ endpoints: cluster.endpoints, timeoutMs: 90_000 });
  const { op: first } = await db.exec({ type: 'Checkpoint' });
  const has = (op: number) => (replica: number) => checkpointsOf(replica).some((file) => file.includes(String(op)));
  await until('all have the first checkpoint', () => replicas.every(has(first)), 90_000);
  const { op: second } = await db.exec({ type: 'Checkpoint' });
  await until('all have both', () => replicas.every(has(second)) && replicas.every(has(first)), 90_000);
  await db.exec({ type: 'Compact' });
  await until('only the second is left', () => !replicas.some(has(first)), 90_000);
  expect(replicas.map((replica) => checkpointsOf(replica).length)).toEqual([1, 1, 1]);
  expect(replicas.every(has(second))).toBe(true);
});

test('SendMessage, TriggerAlert and BroadcastMessage reach only their recipients, once, and not on replay', async () => {
  const notices: Notice[] = [];
  const otherNotices: Notice[] = [];
  const { endpoints } = cluster;
  const db = await connect({ endpoints, timeoutMs: 90_000, onNotice: (notice) => notices.push(notice) });
  const other = await connect({ endpoints, timeoutMs: 90_000, onNotice: (notice) => otherNotices.push(notice) });
  await db.createTenant({ tenantId: 1, name: 'small', quotaBytes: 10_000 });
  await other.createTenant({ tenantId: 2, name: 'other' });
  await db.tenant(1).createTable('t', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] });
  const watch = db.tenant(1).watch();
  const ended = (async () => {
    for await (const { position } of watch) expect(position).toBeGreaterThan(0);
  })().then(
    () => 'the end',
    (error: { code: string }) => error.code,
  );
  const table = db.tenant(1).table('t');
  const positions: number[] = [];
  for (let id = 0; id < 8; id++) positions.push((await table.insert({ id, text: 'x'.repeat(1_000) })).position);
  await until('the client gets a notice', () => notices.length > 0);
  expect(notices).toEqual([
    { code: 'QuotaNearlyUsed', message: expect.stringContaining('tenant 1'), position: expect.any(Number) },
  ]);
  expect(positions).toContain(notices[0]?.position);
  expect((await alerts()).sort()).toEqual([0, 0, 1]);
  await db.deleteTenant(1);
  expect(await ended).toBe('Resync');
  for (const replica of replicas) await cluster.signal(replica, 'SIGKILL');
  cluster.startAll();
  await cluster.converged(200_000);
  await other.createTenant({ tenantId: 3, name: 'later' });
  expect([await alerts(), notices.length, otherNotices]).toEqual([[0, 0, 0], 1, []]);
  await Promise.all([db.close(), other.close()]);
});
