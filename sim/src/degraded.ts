import { type Hasher, randomInt, randomPick } from '@kimberlite/base';
import type { Failure } from './checkers/checker.ts';
import { createCheckers } from './checkers/index.ts';
import { Cluster } from './environment/cluster.ts';
import { formatAll, simCluster } from './environment/format-machines.ts';
import type { Call } from './clients/history.ts';
import { calmLink, type LinkFaults } from './environment/network.ts';
import { PlainClient } from './clients/plain-client.ts';
import { type QuorumWaits, type Wait, watchQuorumWaits } from './quorum-waits.ts';
import { Scheduler } from './environment/scheduler.ts';
import { Workload } from './workloads/workload.ts';

export type Delays = 'fixed' | 'random';
export type LostBackup = 'dead' | 'stopped';

/** What one acknowledged command or read cost the cluster. */
export interface CostPerCall {
  readonly acknowledged: number;
  /** Peer messages, peer bytes and scheduler events (`ticks`), each per acknowledged call. */
  readonly messages: number;
  readonly bytes: number;
  readonly ticks: number;
  readonly writeMeanUs: number;
  readonly readMeanUs: number;
  readonly p99Us: number;
}

export interface DegradedOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly fault: LostBackup;
  readonly delays: Delays;
  readonly hasher?: Hasher;
}

export interface DegradedReport {
  readonly nodes: number;
  readonly fault: LostBackup;
  readonly delays: Delays;
  readonly healthy: CostPerCall;
  readonly degraded: CostPerCall;
  /**
   * The latency that no protocol can avoid: how much later a quorum forms without the failed backup, on average.
   * Computed from the backups' response times in the healthy run.
   */
  readonly inherent: { readonly writeUs: number; readonly readUs: number };
  /** Degraded cost divided by healthy cost. For latencies the divisor includes `inherent`. Each must be at most 1.1. */
  readonly ratio: {
    readonly messages: number;
    readonly bytes: number;
    readonly ticks: number;
    readonly writeMean: number;
    readonly readMean: number;
    /**
     * The ratio of the 99th percentile latencies. Null unless delays are fixed, because random delays dominate the
     * tail.
     */
    readonly p99: number | null;
  };
}

/** One dead or stopped backup may raise the cost of a call by at most this factor. */
export const degradedRatioMax = 1.1;
const warmUpUs = 1_000_000;
const measuredUs = 2_000_000;
const clientCount = 6;

interface Measured {
  readonly cost: CostPerCall;
  readonly waits: QuorumWaits;
  readonly startUs: number;
  /** The backup that failed. In the healthy run, the one that would have. */
  readonly victim: number;
  readonly failure: Failure | null;
}

const mean = (values: readonly number[]): number =>
  values.length === 0 ? 0 : values.reduce((sum, value) => sum + value, 0) / values.length;

function costOf(
  calls: readonly Call[],
  startUs: number,
  spent: Pick<CostPerCall, 'messages' | 'bytes' | 'ticks'>,
): CostPerCall {
  const answered = calls.filter(
    ({ end, invokedUs }) => (end?.type === 'ok' || end?.type === 'rejected') && invokedUs >= startUs,
  );
  const latencyOf = ({ end, invokedUs }: Call): number => (end?.returnedUs ?? invokedUs) - invokedUs;
  const latencies = answered.map(latencyOf).sort((a, b) => a - b);
  const acknowledged = answered.length;
  return {
    acknowledged,
    messages: spent.messages / acknowledged,
    bytes: spent.bytes / acknowledged,
    ticks: spent.ticks / acknowledged,
    writeMeanUs: mean(answered.filter(({ type }) => type !== 'get').map(latencyOf)),
    readMeanUs: mean(answered.filter(({ type }) => type === 'get').map(latencyOf)),
    p99Us: latencies[Math.floor(acknowledged * 0.99)] ?? 0,
  };
}

/** Gives links and disks either constant latencies or the random ones of a fault-free run. */
function setDelays(cluster: Cluster, delays: Delays): void {
  const links: LinkFaults = delays === 'random' ? calmLink : { ...calmLink, latencyMeanUs: calmLink.latencyMinUs };
  cluster.network.setFaults(links);
  cluster.links.setFaults(links);
  if (delays === 'random') return;
  for (const { storage } of cluster.machines) {
    storage.faults.latencyUs = [60, 60];
    storage.faults.syncLatencyUs = [500, 500];
  }
}

function load(cluster: Cluster): Workload {
  const { scheduler, links, codec, hasher, nodes } = cluster;
  const shared = { scheduler, links, codec, hasher, cluster: simCluster, nodes, giveUpUs: 10_000_000 };
  return new Workload({
    scheduler,
    clients: Array.from({ length: clientCount }, (_, index) => new PlainClient({ ...shared, index })),
    options: { keys: 100, window: 2, thinkUs: 15_000, plenty: Number.POSITIVE_INFINITY, readRate: 0.3, sharedRate: 0 },
    returned: (call) => cluster.notifyReturned(call),
    fail: (kind, message) => cluster.fail(kind, message),
  });
}

function measure({ seed, nodes, delays, hasher }: DegradedOptions, fault: 'none' | LostBackup): Measured {
  let waits: QuorumWaits | undefined;
  const cluster = new Cluster({
    seed,
    checkpointInterval: 32,
    nodes,
    options: {},
    createCheckers: (world, fail) => {
      waits = watchQuorumWaits(world);
      return [...createCheckers(world, fail), waits.checker];
    },
    ...(hasher === undefined ? {} : { hasher }),
  });
  const { scheduler } = cluster;
  const workload = load(cluster);
  setDelays(cluster, delays);
  const failed = (): boolean => cluster.failure !== null;
  formatAll(cluster, () => cluster.machines.forEach((_, index) => cluster.boot(index)));
  workload.start();
  scheduler.runUntil(warmUpUs, failed);
  const victim = backupOf(cluster);
  if (fault === 'dead') cluster.crash(victim);
  if (fault === 'stopped') cluster.machines[victim]?.pause();
  scheduler.runUntil(scheduler.nowUs + warmUpUs, failed);
  const before = { ...cluster.network.counts, steps: scheduler.steps };
  const startUs = scheduler.nowUs;
  scheduler.runUntil(startUs + measuredUs, failed);
  const { counts } = cluster.network;
  const spent = {
    messages: counts.sent - before.sent,
    bytes: counts.sentBytes - before.sentBytes,
    ticks: scheduler.steps - before.steps,
  };
  if (waits === undefined) throw new Error('a cluster makes its checkers');
  return { cost: costOf(workload.history.calls, startUs, spent), waits, startUs, victim, failure: cluster.failure };
}

/** The highest replica that is not the primary. */
function backupOf(cluster: Cluster): number {
  const last = cluster.nodes - 1;
  const primary = (cluster.state(last)?.view ?? 0) % cluster.nodes;
  return primary === last ? last - 1 : last;
}

const inherentIn = (waits: readonly Wait[]): number =>
  mean(waits.map(({ withAllUs, withoutOneUs }) => withoutOneUs - withAllUs));

/**
 * Runs the same load on a healthy cluster and on one with a dead or stopped backup, and compares the cost of a call.
 * Only a simulation makes this fair: on a real host, killing a process frees a processor.
 *
 * Messages, bytes and events are compared directly. Latency is not: with random delays, the faster of two backups beats
 * a single backup under any protocol. The healthy run measures that difference op by op, and only the excess counts
 * against the protocol. With fixed delays the difference is zero.
 */
export function compareDegraded(options: DegradedOptions): DegradedReport & { readonly failure: Failure | null } {
  const { nodes, fault, delays } = options;
  const healthy = measure(options, 'none');
  const degraded = measure(options, fault);
  const { victim: without } = healthy;
  const inherent = {
    writeUs: inherentIn(healthy.waits.commits(healthy.startUs, without)),
    readUs: inherentIn(healthy.waits.reads(healthy.startUs, without)),
  };
  const [before, after] = [healthy.cost, degraded.cost];
  return {
    nodes,
    fault,
    delays,
    healthy: before,
    degraded: after,
    inherent,
    ratio: {
      messages: after.messages / before.messages,
      bytes: after.bytes / before.bytes,
      ticks: after.ticks / before.ticks,
      writeMean: after.writeMeanUs / (before.writeMeanUs + inherent.writeUs),
      readMean: after.readMeanUs / (before.readMeanUs + inherent.readUs),
      p99: delays === 'fixed' ? after.p99Us / before.p99Us : null,
    },
    failure: healthy.failure ?? degraded.failure,
  };
}

/** The fewest answered calls for which comparing the healthy and the degraded run is meaningful. */
const acknowledgedMin = 500;

/** The first limit that the comparison exceeds, or null. */
export function degradedFailure({
  healthy,
  degraded,
  ratio,
  failure,
}: ReturnType<typeof compareDegraded>): Failure | null {
  if (failure !== null) return failure;
  const performance = (message: string): Failure => ({ kind: 'performance', message, atUs: 0 });
  if (healthy.acknowledged < acknowledgedMin || degraded.acknowledged < healthy.acknowledged / degradedRatioMax) {
    return performance(
      `${degraded.acknowledged} calls were answered with one backup down, ${healthy.acknowledged} with all replicas up`,
    );
  }
  for (const [name, value] of Object.entries(ratio)) {
    if (value === null || value <= degradedRatioMax) continue;
    return performance(`with one backup down, ${name} per call is ${value.toFixed(3)} times the expected cost`);
  }
  return null;
}

export interface DegradedRun {
  readonly seed: number;
  readonly ok: boolean;
  readonly failure: Failure | null;
  readonly report: DegradedReport;
}

/** The performance phase of a campaign: one comparison, with all of its parameters drawn from the seed. */
export function runDegraded(seed: number, hasher?: Hasher): DegradedRun {
  const random = new Scheduler(seed).random('degraded');
  const report = compareDegraded({
    seed: randomInt(random, 0, 0xffff_ffff),
    nodes: randomPick(random, [3, 3, 5]),
    fault: randomPick(random, ['dead', 'stopped'] as const),
    delays: randomPick(random, ['fixed', 'random'] as const),
    ...(hasher === undefined ? {} : { hasher }),
  });
  const failure = degradedFailure(report);
  return { seed, ok: failure === null, failure, report };
}
