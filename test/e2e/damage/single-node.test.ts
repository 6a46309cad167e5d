import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rot } from '../../../packages/drill/src/rig/rot.ts';
import { cleanUp, trackConcurrentTests } from '../../support/cleanup.ts';
import { until } from '../../support/wait.ts';
import { missing, problemsOf, startTableCluster, type TableCluster, write } from '../disk/table-cluster.ts';

trackConcurrentTests();

// A single node has damaged checkpoints, and no peer to repair them from.

const interval = 64;

const directoryOf = ({ cluster }: TableCluster): string => cluster.member(0).dataDir;

const checkpointsIn = (directory: string): readonly string[] =>
  readdirSync(directory).filter((file) => /^checkpoint-\d+\.ckp$/.test(file));

/** Returns a stopped node that has taken this many checkpoints. The ones that it kept are damaged. */
async function damaged(checkpoints: number): Promise<TableCluster> {
  const grown = await startTableCluster({ nodes: 1, settings: { checkpointInterval: interval } });
  cleanUp(grown.cluster.destroy);
  for (let id = 0; id < checkpoints * interval; id++) expect(await write(grown, id, id, { bytes: 10 })).toBe(null);
  const directory = directoryOf(grown);
  await until('the checkpoints', async () => (await grown.cluster.status(0))?.checkpoint === checkpoints * interval);
  // The node trims the log before it deletes older checkpoints.
  await until('two at most', async () => checkpointsIn(directory).length === Math.min(2, checkpoints));
  await grown.cluster.signal(0, 'SIGKILL');
  for (const file of checkpointsIn(directory)) rot(join(directory, file));
  return grown;
}

test.concurrent('with a complete log, the node rebuilds its state, logs that, and rewrites the checkpoint', async () => {
  const node = await damaged(1);
  node.cluster.start(0);
  await until('it serves', async () => (await node.cluster.status(0))?.status === 'normal');
  expect(await missing(node)).toEqual([]);
  expect(node.cluster.log(0)).toMatch(/rebuilding the state from the start of the log/);
  await until('the checkpoint is repaired', async () => /a damaged checkpoint was repaired/.test(node.cluster.log(0)));
  await node.cluster.signal(0, 'SIGTERM');
  expect(await problemsOf(directoryOf(node))).toEqual([]);
});

test.concurrent('with a trimmed log, the node stops and names the damage and the fix', async () => {
  const node = await damaged(3);
  node.cluster.start(0);
  await until('it ends', async () => node.cluster.pid(0) === undefined);
  expect(node.cluster.log(0)).toMatch(
    new RegExp(
      `checkpoint at op ${3 * interval} and at op ${2 * interval}\\) .*is missing or damaged.*kimberlite restore`,
    ),
  );
});
