import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listPack } from '@kimberlite/log';
import { nodeHasher } from '@kimberlite/node';
import { expect, test } from 'vitest';
import { rot } from '../../../packages/drill/src/rig/rot.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { missing, problemsOf, startTableCluster, write } from '../disk/table-cluster.ts';

// Each node's only checkpoint lacks a different third of its segments, and only one node's checkpoint file is intact.
// The log no longer starts at the first op.

const replicas = [0, 1, 2];

function damageSegments(directory: string, third: number): void {
  for (const file of readdirSync(directory).filter((name) => name.startsWith('pack-'))) {
    const bytes = readFileSync(join(directory, file));
    for (const { name, offset } of listPack(bytes, nodeHasher) ?? []) {
      if (Number.parseInt(name.slice(0, 8), 16) % 3 === third) bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
    }
    writeFileSync(join(directory, file), bytes);
  }
}

test('nodes that all start with a damaged checkpoint rebuild it from their intact parts', async () => {
  const nodes = await startTableCluster({ settings: { scrubSeconds: 2 } });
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
    if (replica > 0) rot(join(directoryOf(replica), file));
    damageSegments(directoryOf(replica), replica);
  }
  cluster.startAll();
  await cluster.converged(60_000);
  expect(await missing(nodes)).toEqual([]);
  for (const replica of replicas) {
    if (replica > 0) expect(cluster.log(replica)).toMatch(/a damaged checkpoint was repaired/);
    await until('a rewritten pack', async () => /pack-.*damage found and repaired/.test(cluster.log(replica)));
    const passes = async (): Promise<number> => {
      const metrics = await fetch(`http://127.0.0.1:${cluster.member(replica).admin}/metrics`);
      return Number(/^kimberlite_scrub_passes_total (\d+)/m.exec(await metrics.text())?.[1] ?? 0);
    };
    await until('two scrub passes', async () => (await passes()) >= 2);
  }
  for (const replica of replicas) await cluster.signal(replica, 'SIGTERM');
  for (const replica of replicas) expect(await problemsOf(directoryOf(replica))).toEqual([]);
});
