import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { checkpointPartBytes } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { rot } from '../../../packages/drill/src/rig/rot.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { missing, problemsOf, startTableCluster, write } from '../disk/table-cluster.ts';

// Each node's only checkpoint is damaged in a different part, and the log no longer starts at the first op.

const replicas = [0, 1, 2];

test('nodes that all start with a damaged checkpoint rebuild it from their intact parts', async () => {
  const nodes = await startTableCluster();
  cleanUp(nodes.cluster.destroy);
  const { cluster, db } = nodes;
  const directoryOf = (replica: number): string => cluster.member(replica).dataDir;
  const checkpointsOf = (replica: number): readonly string[] =>
    readdirSync(directoryOf(replica)).filter((file) => /^checkpoint-\d+\.ckp$/.test(file));
  for (let id = 0; id < 120; id++) expect(await write(nodes, id, id)).toBe(null);
  const steps = [
    ['Checkpoint', 1],
    ['Checkpoint', 2],
    ['Compact', 1],
  ] as const;
  for (const [type, kept] of steps) {
    await db.exec({ type });
    const isDone = async (): Promise<boolean> => replicas.every((replica) => checkpointsOf(replica).length === kept);
    await until(`${kept} after ${type}`, isDone);
  }
  expect(await write(nodes, 500, 1)).toBe(null);
  for (const replica of replicas) await cluster.signal(replica, 'SIGKILL');
  for (const replica of replicas) {
    const [file = ''] = checkpointsOf(replica);
    rot(join(directoryOf(replica), file), replica * checkpointPartBytes);
  }
  cluster.startAll();
  await cluster.converged(60_000);
  expect(await missing(nodes)).toEqual([]);
  for (const replica of replicas) expect(nodes.cluster.log(replica)).toMatch(/a damaged checkpoint was repaired/);
  for (const replica of replicas) await cluster.signal(replica, 'SIGTERM');
  for (const replica of replicas) expect(await problemsOf(directoryOf(replica))).toEqual([]);
});
