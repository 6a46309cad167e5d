import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointFile, fileName } from '@kimberlite/log';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../support/wait.ts';
import { Mounts, whyNoMounts } from './mounts.ts';
import { missing, problemsOf, startTableCluster, write } from './table-cluster.ts';

async function start(nodes: number) {
  const mounts = new Mounts();
  onTestFinished(() => mounts.remove());
  const fixture = await startTableCluster({ nodes, directory: mounts.directory, settings: { checkpointInterval: 16 } });
  onTestFinished(fixture.cluster.destroy);
  const pathOf = (replica: number, file = ''): string => join(mounts.directory, `node-${replica}`, file);
  return { mounts, fixture, cluster: fixture.cluster, pathOf };
}

test('a node repairs files that were modified, and a busy primary whose files are removed stops', async () => {
  const { fixture, cluster, pathOf } = await start(3);
  for (let id = 0; id < 16; id++) expect(await write(fixture, id, id, { bytes: 10 })).toBe(null);
  await until('a checkpoint', async () => (await cluster.status(2))?.checkpoint === 16);
  await cluster.converged();

  // The padding of the first prepare, and an unused header slot that makes the head uncertain.
  await cluster.signal(2, 'SIGKILL');
  for (const [file, from, to] of [
    [fileName('segment', 1), 8191, 8192],
    [fileName('headers', 1), 60_000, 60_100],
  ] as const) {
    writeFileSync(pathOf(2, file), readFileSync(pathOf(2, file)).fill(1, from, to));
  }
  cluster.start(2);
  await cluster.converged();
  const truncated = ['superblock', checkpointFile(16)].map((file) => pathOf(2, file));
  for (const path of truncated) truncateSync(path, 0);
  await until('the files are back', async () => truncated.every((path) => statSync(path).size > 0));
  await expect.poll(() => problemsOf(pathOf(2)), { timeout: 60_000 }).toEqual([]);
  expect(fixture.cluster.log(2)).toContain('another process modified a data file');
  expect(fixture.cluster.log(1)).not.toContain('another process');

  const primary = await cluster.primary();
  rmSync(pathOf(primary, fileName('headers', 1)));
  let id = 100;
  await until('the primary ends', async () => {
    expect(await write(fixture, id++, 1, { bytes: 10 })).toBe(null);
    return cluster.pid(primary) === undefined;
  });
  expect(fixture.cluster.log(primary)).toMatch(/headers-00000001.wal was removed.*kimberlite recover/);
  expect(await missing(fixture)).toEqual([]);
}, 240_000);

test('a node repairs missing packs at once, while it runs and when it starts', async () => {
  const { fixture, cluster, pathOf } = await start(3);
  for (let id = 0; id < 48; id++) expect(await write(fixture, id, id)).toBe(null);
  await cluster.converged();
  await until('a checkpoint', async () => (await cluster.status(2))?.checkpoint >= 16);
  // An unfinished pack stays, because a node stops if it loses a file that it is writing.
  const removePacks = (): void => {
    for (const file of readdirSync(pathOf(2))) if (file.startsWith('pack-')) rmSync(pathOf(2, file), { force: true });
  };
  const repaired = async (): Promise<void> => {
    await until('segments are fetched', async () => (await cluster.status(2))?.damageRepaired > 0);
    await expect.poll(() => problemsOf(pathOf(2)), { timeout: 60_000 }).toEqual([]);
  };
  removePacks();
  await repaired();

  await cluster.signal(2, 'SIGKILL');
  removePacks();
  cluster.start(2);
  await repaired();
  expect(await missing(fixture)).toEqual([]);
}, 240_000);

test.runIf(whyNoMounts() === null)('an idle node whose directory is mounted over stops', async () => {
  const { mounts, fixture, cluster } = await start(1);
  mounts.small('node-0', 4);
  await until('the node ends', async () => cluster.pid(0) === undefined);
  expect(fixture.cluster.log(0)).toMatch(/(mounted over|removed).*kimberlite recover/);
});
