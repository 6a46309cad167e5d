import { waitFor } from '@kimberlite/tooling';
import { answering, answerMsMax, awaitSign, demand, medianWriteMs, viewChanged, viewChanges } from '../evidence.ts';
import { everyRegisterWritten, probeAt, sleepUntil, type Stage, successors } from '../faults.ts';
import { meter } from '../rig/network.ts';
import type { Path } from '../rig/proxy.ts';
import { caughtUp, insertRecorded, repeat, type RiggedInject, type RiggedStage } from './rigged.ts';

// Faults of the links between nodes. Clients and probes reach every node throughout.

/** The default length of a partition. It exceeds the three seconds after which a node closes a silent connection. */
export const partitionMsDefault = 4_000;

function block(paths: readonly Path[], blocked: boolean): void {
  for (const path of paths) path.block(blocked);
}

const bothWays = ({ rig }: RiggedStage, one: readonly number[], other: readonly number[]): Path[] => [
  ...rig.network.between(one, other),
  ...rig.network.between(other, one),
];

/** Reads every register at an isolated node, once the majority has overwritten them all. Any answer would be stale. */
export async function askIsolated(stage: Stage, replica: number, since: number): Promise<void> {
  await everyRegisterWritten(stage, since);
  const probe = probeAt(stage, replica);
  await waitFor(`the probe to connect to node ${replica}`, async () => probe.connected || undefined, stage);
  probe.askAll();
  // The node reads a connection in order, so its status shows that it has read the queries.
  await probe.status(answerMsMax);
}

/** Writes that are sent to the primary right after it is cut off. */
const strandedWrites = 8;

const isolatePrimary =
  (pathsOf: (stage: RiggedStage, primary: number) => Path[]): RiggedInject =>
  async (stage) => {
    const { rig } = stage;
    // Connect an extra client to write to the isolated primary, because the load's calls may all be reads at that
    // moment. This client is idle, so it stays with the old primary.
    const db = await rig.connect();
    await insertRecorded(stage, db);
    const before = await answering(stage);
    const primary = await rig.cluster.primary();
    const paths = pathsOf(stage, primary);
    const heldBytes = meter(paths, 'heldBytes');
    const at = performance.now();
    block(paths, true);
    await Promise.all(Array.from({ length: strandedWrites }, () => insertRecorded(stage, db)));
    await askIsolated(stage, primary, at);
    const repair = async (): Promise<void> => {
      await sleepUntil(stage, at + (stage.pauseMs ?? partitionMsDefault));
      await askIsolated(stage, primary, at);
      block(paths, false);
      await caughtUp(stage, primary);
    };
    const evidence = async (): Promise<string> => {
      demand(heldBytes() > 0, 'no traffic met the partition');
      const reads = `node ${primary} was asked for every register while cut off`;
      return `${heldBytes()} bytes were held back; ${await viewChanged(stage, before)}; ${reads}`;
    };
    return { replicas: [primary], at, repair, evidence };
  };

export const partitionPrimary = isolatePrimary((stage, primary) =>
  bothWays(stage, [primary], successors(stage, primary)),
);

/**
 * Blocks only the traffic from the backups to the primary. The backups still get heartbeats, so the primary itself must
 * notice that it is cut off.
 */
export const oneWayPartition = isolatePrimary((stage, primary) =>
  stage.rig.network.between(successors(stage, primary), [primary]),
);

/** Cuts off as many backups as the cluster can lose. They still reach each other. */
export const partitionMinority: RiggedInject = async (stage) => {
  const { cluster } = stage.rig;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const backups = successors(stage, primary);
  const replicas = backups.slice(0, backups.length >> 1);
  const paths = bothWays(stage, replicas, [primary, ...backups.slice(replicas.length)]);
  const heldBytes = meter(paths, 'heldBytes');
  const at = performance.now();
  block(paths, true);
  let behind = 0;
  const repair = async (): Promise<void> => {
    await sleepUntil(stage, at + (stage.pauseMs ?? partitionMsDefault));
    for (const replica of replicas) await askIsolated(stage, replica, at);
    const rows = await answering(stage);
    const minorityOp = Math.max(...rows.filter(({ replica }) => replicas.includes(replica)).map(({ op }) => op));
    behind = Math.max(...rows.map(({ commit }) => commit)) - minorityOp;
    block(paths, false);
    for (const replica of replicas) await caughtUp(stage, replica);
  };
  const evidence = async (): Promise<string> => {
    demand(heldBytes() > 0 && behind > 0, 'the minority did not fall behind');
    return `${heldBytes()} bytes were held back; the minority fell ${behind} ops behind; ${await viewChanges(stage, before)}`;
  };
  return { replicas, at, repair, evidence };
};

/**
 * The lengths of the link's outages, below and above the heartbeat timeout. Each is used twice: once with traffic
 * silently blocked, and once with the connections closed too.
 */
const outagesMs = [50, 150, 400, 800];
const upMs = 300;

/** The link between the primary and its successor fails and returns, again and again. */
export const flappingLink: RiggedInject = async (stage) => {
  const { rig } = stage;
  const before = await answering(stage);
  const primary = await rig.cluster.primary();
  const [backup = primary] = successors(stage, primary);
  const paths = bothWays(stage, [primary], [backup]);
  const heldBytes = meter(paths, 'heldBytes');
  let dropped = 0;
  let flaps = 0;
  const at = performance.now();
  const stop = repeat(rig, 2 * outagesMs.length, async (time) => {
    if (time % 2 === 1) dropped += rig.network.dropPeers(primary, backup);
    block(paths, true);
    await sleepUntil(stage, performance.now() + (outagesMs[(time >> 1) % outagesMs.length] ?? 0));
    block(paths, false);
    await sleepUntil(stage, performance.now() + upMs);
  });
  const repair = async (): Promise<void> => {
    flaps = await stop();
  };
  const evidence = async (): Promise<string> => {
    demand(heldBytes() > 0 && dropped > 0, 'no connection used the link');
    const link = `${flaps} outages held back ${heldBytes()} bytes and closed ${dropped} connections`;
    return `${link}; ${await viewChanges(stage, before)}`;
  };
  return { replicas: [primary, backup], at, repair, evidence };
};

const delayMsMin = 10;
const delayMsMax = 30;

/** Delays all traffic between nodes, with jitter. */
export const slowNetwork: RiggedInject = async (stage) => {
  const { rig, load } = stage;
  const before = await answering(stage);
  const replicas = before.map(({ replica }) => replica);
  const paths = rig.network.between(replicas, replicas);
  const delayedBytes = meter(paths, 'delayedBytes');
  const at = performance.now();
  for (const path of paths) path.delay(() => delayMsMin + Math.random() * (delayMsMax - delayMsMin));
  // A write that began under the delay must finish under it, or there is no latency to compare.
  await awaitSign(stage, 'a write over the slow links', async () => load.writtenSince(at) > 0 || undefined);
  let until = at;
  const repair = async (): Promise<void> => {
    until = performance.now();
    for (const path of paths) path.delay(null);
  };
  const evidence = async (): Promise<string> => {
    const usualMs = medianWriteMs(load.history, load.spans.at(-1)?.from ?? 0, at);
    const slowMs = medianWriteMs(load.history, at, until);
    demand(delayedBytes() > 0 && slowMs >= 2 * delayMsMin, 'writes took less than a delayed round trip');
    const latency = `the median write took ${slowMs.toFixed(0)} ms instead of ${usualMs.toFixed(0)} ms`;
    return `${delayedBytes()} bytes were delayed; ${latency}; ${await viewChanges(stage, before)}`;
  };
  return { replicas, at, repair, evidence };
};
