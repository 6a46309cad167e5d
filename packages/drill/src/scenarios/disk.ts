import { join } from 'node:path';
import { waitFor } from '@kimberlite/tooling';
import { answering, answerMsMax, awaitSign, demand, medianWriteMs, newProcesses, viewChanges } from '../evidence.ts';
import { sleepUntil } from '../faults.ts';
import { newestCheckpoint, rot, rotLog, rotPack } from '../rig/rot.ts';
import { caughtUp, type RiggedInject, type RiggedStage } from './rigged.ts';

// Faults of the primary's disk.

const syncDelayMs = 500;
/** The delay of each read, like that of a cache miss on a slow network volume. */
const readDelayMs = 2;
/**
 * The least time that the disk stays slow. It covers several delayed syncs in a row, however quickly the clients make
 * progress.
 */
const slowMsMin = 4 * syncDelayMs;

export const slowDisk: RiggedInject = async (stage) => {
  const { cluster, machines } = stage.rig;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const delayed = machines.meter(primary, 'delayed-sync');
  const at = performance.now();
  machines.set(primary, { syncDelayMs, readDelayMs });
  await awaitSign(stage, `a delayed sync of node ${primary}`, async () => delayed() > 0 || undefined);
  let until = at;
  const repair = async (): Promise<void> => {
    await sleepUntil(stage, at + slowMsMin);
    until = performance.now();
    machines.set(primary, {});
    await caughtUp(stage, primary);
  };
  const evidence = async (): Promise<string> => {
    const latency = `the median write took ${medianWriteMs(stage.load.history, at, until).toFixed(0)} ms`;
    return `${delayed()} syncs took ${syncDelayMs} ms longer; ${latency}; ${await viewChanges(stage, before)}`;
  };
  return { replicas: [primary], at, repair, evidence };
};

/**
 * Fails a single fsync on the primary, which must then stop. Later fsyncs succeed, so a node that wrongly retried and
 * trusted the result would keep running, and fail the drill.
 */
export const failedSync: RiggedInject = async (stage) => {
  const { cluster, machines } = stage.rig;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const failed = machines.meter(primary, 'failed-sync');
  const at = performance.now();
  machines.set(primary, { failsOneSync: true });
  const hasStopped = async () => cluster.pid(primary) === undefined || undefined;
  await awaitSign(stage, `node ${primary} to stop after a failed sync`, hasStopped);
  const lastLines = cluster.logTail(primary);
  demand(failed() === 1 && lastLines.includes('EIO'), `node ${primary} stopped for another reason:\n${lastLines}`);
  const repair = async (): Promise<void> => {
    machines.set(primary, {});
    cluster.start(primary);
    await caughtUp(stage, primary);
  };
  const evidence = async () =>
    `one sync failed with EIO and the node stopped itself; ${await newProcesses(stage, before, [primary])}`;
  return { replicas: [primary], at, repair, evidence };
};

/** Has the cluster write a checkpoint, and returns the name of its file in `dataDir`. */
async function freshCheckpoint(stage: RiggedStage, dataDir: string): Promise<string> {
  const old = newestCheckpoint(dataDir);
  await (await stage.rig.connect()).exec({ type: 'Checkpoint' });
  const look = async (): Promise<string | undefined> => {
    const newest = newestCheckpoint(dataDir);
    return newest === old ? undefined : newest;
  };
  return waitFor('a checkpoint', look, { timeoutMs: answerMsMax, ...stage });
}

/**
 * How long to wait before corrupting a file. A node mistakes a change for its own if it has written to the file this
 * recently.
 */
const settleMs = 1_500;

/**
 * Flips a bit in the primary's log, a pack and a checkpoint. The node notices that another process has modified the
 * checkpoint, and scrubs all its files.
 */
export const bitRot: RiggedInject = async (stage) => {
  const { cluster } = stage.rig;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const { dataDir } = cluster.member(primary);
  const { damageFound = 0, damageRepaired = 0 } = before.find(({ replica }) => replica === primary) ?? {};
  const checkpoint = await freshCheckpoint(stage, dataDir);
  await sleepUntil(stage, performance.now() + settleMs);
  const at = performance.now();
  const files = [await rotLog(dataDir), rotPack(dataDir), checkpoint];
  rot(join(dataDir, checkpoint));
  let repaired = 0;
  const repair = async (): Promise<void> => {
    repaired = await awaitSign(
      stage,
      `node ${primary} to find and repair the damage in ${files.join(' and ')}`,
      async () => {
        const row = await cluster.status(primary);
        const found = (row?.damageFound ?? 0) - damageFound;
        return found >= files.length && (row?.damageRepaired ?? 0) - damageRepaired >= found ? found : undefined;
      },
    );
  };
  const evidence = async () =>
    `one bit flipped in each of ${files.join(' and ')}; node ${primary} found and repaired ${repaired} damaged items`;
  return { replicas: [primary], at, repair, evidence };
};
