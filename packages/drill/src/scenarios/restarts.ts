import { formatSize } from '@kimberlite/base/internal';
import { answering, awaitSign, newProcesses, viewChanges, newestVersionInForce } from '../evidence.ts';
import { acknowledgedMore, successors } from '../faults.ts';
import type { NodeStatus } from '../node-status.ts';
import { caughtUp, type RiggedInject, type RiggedStage } from './rigged.ts';

// Restarts of all nodes. The planned ones follow the procedure in docs/operations/membership.md#upgrade.

/** Stops each node in turn, lets the cluster work without it, and starts it with `bin`. */
export async function roll(stage: RiggedStage, replicas: readonly number[], bin: string): Promise<void> {
  const { cluster } = stage.rig;
  for (const replica of replicas) {
    await cluster.signal(replica, 'SIGTERM');
    await acknowledgedMore(stage, 100);
    cluster.start(replica, bin);
    await caughtUp(stage, replica);
  }
}

export async function primaryLast(stage: RiggedStage): Promise<number[]> {
  const primary = await stage.cluster.primary();
  return [...successors(stage, primary), primary];
}

const nothingToRepair = async (): Promise<void> => {};

export const rollingRestart: RiggedInject = async (stage) => {
  const before = await answering(stage);
  const replicas = await primaryLast(stage);
  const at = performance.now();
  await roll(stage, replicas, stage.rig.bin);
  const evidence = async () => `${await newProcesses(stage, before, replicas)}; ${await viewChanges(stage, before)}`;
  return { replicas, at, repair: nothingToRepair, evidence };
};

export const coldStart: RiggedInject = async (stage) => {
  const { cluster, dataBytes } = stage.rig;
  const { history } = stage.load;
  const before = await answering(stage);
  const replicas = before.map(({ replica }) => replica);
  const at = performance.now();
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  const startedAt = performance.now();
  cluster.startAll();
  // Count only a write that began after the restart. An earlier call may be answered by a reply that was already on its
  // way.
  const first = await awaitSign(stage, 'a write after the restart', async () =>
    history.find(({ kind, outcome, invokedAt }) => invokedAt > startedAt && kind !== 'read' && outcome === 'ok'),
  );
  const took = `the first new write was acknowledged ${(first.returnedAt - startedAt).toFixed(0)} ms after the start`;
  const evidence = async () =>
    `with ${formatSize(dataBytes, { round: 'nearest' })} of rows, ${took}; ${await newProcesses(stage, before, replicas)}`;
  return { replicas, at, repair: nothingToRepair, evidence };
};

const buildsOf = (rows: readonly NodeStatus[]): string =>
  [...new Set(rows.map(({ version, versionNewest }) => `${version} (protocol ${versionNewest})`))].join(' and ');

/** Upgrades all nodes but one, which keeps the old protocol in force, and rolls them back. */
async function trialUpgrade(stage: RiggedStage, from: string): ReturnType<RiggedInject> {
  const before = await answering(stage);
  const replicas = (await primaryLast(stage)).slice(1);
  const at = performance.now();
  await roll(stage, replicas, stage.rig.bin);
  const mixed = buildsOf(await answering(stage));
  const evidence = async () =>
    `the cluster ran ${mixed} and was rolled back; ${await newProcesses(stage, before, replicas)}`;
  return { replicas, at, repair: () => roll(stage, replicas, from), evidence };
}

/**
 * Upgrades the nodes one at a time. A finished upgrade cannot be undone, so every round but the last upgrades only some
 * nodes and rolls them back.
 */
export const rollingUpgrade: RiggedInject = async (stage, round) => {
  const { from } = stage.rig;
  if (from !== undefined && !round.isLast) return trialUpgrade(stage, from);
  const before = await answering(stage);
  const restarted = await rollingRestart(stage, round);
  const after = await newestVersionInForce(stage);
  // Force a checkpoint, which converts the stored data to the new format. A short drill would otherwise end before the
  // next one.
  if (stage.stored !== undefined) await (await stage.rig.connect()).exec({ type: 'Checkpoint' });
  const builds = `upgraded from ${buildsOf(before)} to ${buildsOf(after)}, whose protocol is now in force`;
  return { ...restarted, evidence: async () => `${builds}; ${await restarted.evidence()}` };
};
