import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { clusterForTest, type TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

/** Changes keys in a node's file, sends SIGHUP and waits for the end of the reload. */
async function reload(cluster: TestCluster, replica: number, keys: object): Promise<void> {
  const { config } = cluster.member(replica);
  writeFileSync(config, JSON.stringify({ ...JSON.parse(readFileSync(config, 'utf8')), ...keys }));
  const reloads = (): number => cluster.log(replica).split('reload finished').length;
  const before = reloads();
  process.kill(cluster.pid(replica) ?? Number.NaN, 'SIGHUP');
  await until('the reload has finished', () => reloads() > before);
}

it('SIGHUP applies the keys that reload, names the others, and takes nothing from a bad file', async () => {
  const cluster = await clusterForTest({ nodes: 1, settings: { logLevel: 'warn' } });
  const statusFor = (host: string) =>
    new Promise((resolve, reject) => {
      const options = { headers: { host }, agent: false };
      get(`${cluster.adminUrl(0)}/status`, options, (response) => resolve(response.resume().statusCode)).on(
        'error',
        reject,
      );
    });
  const warnings = async () => (await cluster.status(0))?.warnings;
  expect(await statusFor('a.test')).toBe(403);

  // `reload` waits for a line that only the new log level lets through.
  await reload(cluster, 0, { logLevel: 'info', allowedHosts: ['a.test'], clientsMax: 5, scrubSeconds: 60 });
  expect(await statusFor('a.test')).toBe(200);
  const needed = { code: 'restart-needed', message: expect.stringMatching(/restart: clientsMax, scrubSeconds$/) };
  expect(await warnings()).toEqual([needed]);

  for (const [bad, problem] of [
    [{ failureTimeoutMs: 5 }, 'failureTimeoutMs must be'],
    [{ failureTimeoutMs: undefined, clusterId: 'f'.repeat(32) }, 'describes another node'],
  ] as const) {
    const text = readFileSync(cluster.member(0).config);
    await reload(cluster, 0, { allowedHosts: ['b.test'], ...bad });
    expect([await statusFor('a.test'), await statusFor('b.test')]).toEqual([200, 403]);
    expect(await warnings()).toEqual([{ code: 'settings-reload-failed', message: expect.stringContaining(problem) }]);
    writeFileSync(cluster.member(0).config, text);
  }

  await reload(cluster, 0, {
    allowedHosts: undefined,
    clientsMax: undefined,
    scrubSeconds: undefined,
  });
  expect([await statusFor('a.test'), (await warnings()) ?? []]).toEqual([403, []]);
});

it('a raised failureTimeoutMs outlasts a pause of the primary, and a lowered one replaces it again', async () => {
  const cluster = await clusterForTest({ settings: { failureTimeoutMs: 10_000 } });
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 3, name: 'three' });
  await cluster.converged();
  const primary = await cluster.primary();
  const backups = [0, 1, 2].filter((replica) => replica !== primary);
  const views = () => Promise.all(backups.map(async (replica) => (await cluster.status(replica))?.view));
  const before = await views();
  await cluster.signal(primary, 'SIGSTOP');
  // Longer than the default timeout can grow.
  await sleep(1500);
  await cluster.signal(primary, 'SIGCONT');
  await db.createTenant({ tenantId: 1, name: 'one' });
  expect(await views()).toEqual(before);

  for (const replica of backups) await reload(cluster, replica, { failureTimeoutMs: 200 });
  // A heartbeat sets the timer that the new value governs.
  await cluster.converged();
  await db.createTenant({ tenantId: 2, name: 'two' });
  await cluster.signal(primary, 'SIGSTOP');
  await until('a backup takes over', async () => (await cluster.primary()) !== primary, 9000);
});
