import { cp, lstat, rename, rm } from 'node:fs/promises';
import { answering, awaitSign, demand } from '../evidence.ts';
import { acknowledgedMore, sleepUntil, successors } from '../faults.ts';
import { primaryAmong } from '../node-status.ts';
import type { Setup } from '../rig/rig.ts';
import { caughtUp, type RiggedInject, type RiggedStage } from './rigged.ts';

// A backup starts from a volume snapshot while every other node with the latest writes is down.

/**
 * A long failure timeout keeps a loaded machine from causing a view change. The handshake refuses a copy from an
 * earlier view, so the drill needs the view to stay the same.
 */
export const steadyView: Setup = { settings: { failureTimeoutMs: 1_000 } };

/** Peers learn within this time how far a node has acknowledged. */
const markMs = 2_000;
/** Long enough for a failure timeout and a view change. */
const electionMs = 3_000;
/** How long to wait after pausing a node, which may still be finishing a call to the file system. */
const pauseMs = 200;
const attemptsMax = 5;

interface Snapshot {
  readonly primary: number;
  readonly copied: number;
  readonly path: string;
}

/** Copies a backup's directory, and lets the cluster write beyond the copy in the same view. */
async function takeSnapshot(stage: RiggedStage): Promise<Snapshot> {
  const { cluster } = stage.rig;
  const latestView = async (): Promise<number> => Math.max(...(await answering(stage)).map(({ view }) => view));
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    const view = await latestView();
    const primary = await cluster.primary();
    const [copied = 0] = successors(stage, primary);
    const { dataDir } = cluster.member(copied);
    const path = `${dataDir}.snapshot`;
    await cluster.signal(copied, 'SIGSTOP');
    await sleepUntil(stage, performance.now() + pauseMs);
    await cp(dataDir, path, { recursive: true, filter: async (file) => !(await lstat(file)).isSocket() });
    await cluster.signal(copied, 'SIGCONT');
    await acknowledgedMore(stage, 100);
    await caughtUp(stage, copied);
    await sleepUntil(stage, performance.now() + markMs);
    if ((await latestView()) === view) return { primary, copied, path };
    await rm(path, { recursive: true });
  }
  throw new Error(`the view changed after each of ${attemptsMax} snapshots; run the drill on a less busy machine`);
}

export const oldSnapshot: RiggedInject = async (stage) => {
  const { cluster } = stage.rig;
  const { primary, copied, path } = await takeSnapshot(stage);
  const others = successors(stage, primary).filter((replica) => replica !== copied);
  const lagging = others.splice(0, Math.floor(cluster.members.length / 2));
  const intact = [primary, ...others];
  await Promise.all(lagging.map((replica) => cluster.signal(replica, 'SIGTERM')));
  await acknowledgedMore(stage, 200);
  const at = performance.now();
  await Promise.all([copied, ...intact].map((replica) => cluster.signal(replica, 'SIGKILL')));
  const { dataDir } = cluster.member(copied);
  await rm(dataDir, { recursive: true });
  await rename(path, dataDir);
  await cluster.restart([copied, ...lagging]);
  const headWhile = (isWarning: boolean) => async (): Promise<number | undefined> => {
    const row = await cluster.status(copied);
    return row?.warnings?.some(({ code }) => code === 'old-copy') === isWarning ? row.op : undefined;
  };
  const from = await awaitSign(stage, `node ${copied} to report its old copy`, headWhile(true));
  await sleepUntil(stage, performance.now() + electionMs);
  demand(primaryAmong(await cluster.statuses()) === undefined, 'the nodes that lack the latest writes chose a primary');
  await cluster.restart(intact);
  let to = 0;
  const repair = async (): Promise<void> => {
    to = await awaitSign(stage, `node ${copied} to recover`, headWhile(false));
  };
  const evidence = async () =>
    `node ${copied} reported its old copy at op ${from}; no primary was chosen until node ${intact.join(' and ')} returned; it then recovered to op ${to}`;
  return { replicas: [copied, ...intact], at, repair, evidence };
};
