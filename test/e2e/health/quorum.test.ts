import { expect, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { clusterForTest } from '../../support/cluster.ts';

const within = { timeout: 60_000, interval: 200 };

test('status, readiness and metrics follow quorum contact while connections stay open', {
  timeout: 240_000,
}, async () => {
  const cluster = await clusterForTest();
  const check = async () => {
    const { code, out } = await cliInProcess(['status', '--check', '--json', '--endpoints', cluster.endpoints.join()]);
    return { ...JSON.parse(out), code };
  };
  await expect.poll(check, within).toMatchObject({ code: 0, canCommit: true, canLose: 1 });

  const primary = await cluster.primary();
  const get = (path: string) => fetch(`${cluster.adminUrl(primary)}${path}`);
  const ready = async () => (await get('/readyz')).status;
  const metrics = async () => (await get('/metrics')).text();
  const backups = [0, 1, 2].filter((replica) => replica !== primary);
  for (const backup of backups) await cluster.signal(backup, 'SIGSTOP');
  await expect.poll(ready, within).toBe(503);
  await expect.poll(metrics, within).toMatch(/^kimberlite_replica_has_quorum 0$.*^kimberlite_cluster_can_commit 0$/ms);
  await expect.poll(check, within).toMatchObject({ code: 1, canCommit: false, hasQuorum: false, canLose: 0 });

  for (const backup of backups) await cluster.signal(backup, 'SIGCONT');
  await expect.poll(ready, within).toBe(200);
  await expect.poll(metrics, within).toMatch(/^kimberlite_replica_has_quorum 1$/m);
});
