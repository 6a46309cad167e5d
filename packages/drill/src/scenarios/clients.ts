import { requestQueueMax, sessionWindowMax } from '@kimberlite/base';
import { answering, awaitSign, demand, viewChanges } from '../evidence.ts';
import { sleepUntil } from '../faults.ts';
import { Flooder } from './flood.ts';
import { insertRecorded, repeat, type RiggedInject, type RiggedStage } from './rigged.ts';

// Faults that clients cause. Their writes join the load's history, so the verdict covers them.

/** The clients in the storm. Each takes three file descriptors in the drill's process, and more while it reconnects. */
const stormClients = 200;
const stormsMin = 3;
const calmMs = 300;

/** All client connections close at once with writes in flight, as when a load balancer restarts. */
export const reconnectStorm: RiggedInject = async (stage) => {
  const { rig } = stage;
  const crowd = await Promise.all(Array.from({ length: stormClients }, () => rig.connect()));
  const writeAll = () => Promise.all(crowd.map((db) => insertRecorded(stage, db)));
  await writeAll();
  const before = await answering(stage);
  const acceptedBefore = rig.network.clientsAccepted;
  const seen = { storms: 0, dropped: 0, slowestMs: 0 };
  const at = performance.now();
  const stop = repeat(rig, stormsMin, async () => {
    const writes = writeAll();
    // Wait for the reply to one more write, so that `writes` are under way when the connections drop.
    await insertRecorded(stage, crowd[0] ?? (await rig.connect()));
    const droppedAt = performance.now();
    seen.dropped += rig.network.dropClients();
    await writes;
    const stranded = (await writeAll()).filter((isAcknowledged) => !isAcknowledged).length;
    if (stranded > 0) throw new Error(`${stranded} of ${stormClients} clients could not write after reconnecting`);
    seen.slowestMs = Math.max(seen.slowestMs, performance.now() - droppedAt);
    await sleepUntil(stage, performance.now() + calmMs);
  });
  const repair = async (): Promise<void> => {
    seen.storms = await stop();
  };
  const evidence = async (): Promise<string> => {
    const accepted = rig.network.clientsAccepted - acceptedBefore;
    demand(Math.min(seen.dropped, accepted) >= stormClients, 'the clients did not reconnect');
    const storms = `${seen.storms} storms closed ${seen.dropped} connections, and clients opened ${accepted}`;
    const recovery = `all ${stormClients} extra clients wrote again within ${seen.slowestMs.toFixed(0)} ms`;
    return `${storms}; ${recovery}; ${await viewChanges(stage, before)}`;
  };
  return { replicas: before.map(({ replica }) => replica), at, repair, evidence };
};

/** The number of flooding sessions. Together they send four times as many requests as the primary can queue. */
const flooders = (4 * requestQueueMax) / sessionWindowMax;
const burstsMin = 3;
/** Bursts stop after this many once a request has been refused. That bounds the history, which is checked in memory. */
const burstsMax = 8;
/**
 * After each burst in which no request was refused, the nodes' fsyncs are delayed by this much more. Without a delay,
 * the cluster may drain its queue as fast as the drill fills it.
 */
const syncDelayStepMs = 200;

/** Returns the number of requests that the primary refused as overloaded. */
async function burst(stage: RiggedStage, replicas: readonly number[], syncDelayMs: number): Promise<number> {
  const { cluster, machines } = stage.rig;
  const { endpoint } = cluster.member(await cluster.primary());
  const all = Array.from({ length: flooders }, () => new Flooder(stage, endpoint));
  const registered = await Promise.all(all.map(({ ready }) => ready));
  for (const replica of replicas) machines.set(replica, syncDelayMs > 0 ? { syncDelayMs } : {});
  for (const send of all.filter((_, index) => registered[index]).map((flooder) => flooder.prepare())) send();
  await Promise.all(all.map(({ done }) => done));
  for (const replica of replicas) machines.set(replica, {});
  return all.reduce((sum, { overloaded }) => sum + overloaded, 0);
}

/** Bursts of writes overflow the primary's queue. The load must keep making progress beside them. */
export const overload: RiggedInject = async (stage) => {
  const before = await answering(stage);
  const primary = await stage.cluster.primary();
  const replicas = before.map(({ replica }) => replica);
  const delayed = stage.rig.machines.meter(primary, 'delayed-sync');
  const seen = { bursts: 0, refused: 0, syncDelayMs: 0 };
  const at = performance.now();
  const stop = repeat(stage.rig, burstsMin, async (time) => {
    if (time >= burstsMax && seen.refused > 0) return sleepUntil(stage, performance.now() + calmMs);
    if (seen.refused === 0) seen.syncDelayMs = time * syncDelayStepMs;
    seen.refused += await burst(stage, replicas, seen.syncDelayMs);
    seen.bursts++;
  });
  await awaitSign(stage, 'the primary to refuse a request as overloaded', async () => seen.refused > 0 || undefined);
  const evidence = async (): Promise<string> => {
    const bursts = `${seen.bursts} bursts of ${flooders * sessionWindowMax} requests`;
    const disks = delayed() > 0 ? `, with ${delayed()} syncs delayed by up to ${seen.syncDelayMs} ms` : '';
    return `${bursts}, of which ${seen.refused} were refused as overloaded${disks}; ${await viewChanges(stage, before)}`;
  };
  return { replicas: [primary], at, repair: async () => void (await stop()), evidence };
};
