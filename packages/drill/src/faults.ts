import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '@kimberlite/tooling';
import { answering, newProcesses, viewChanged, viewChanges } from './evidence.ts';
import type { Load } from './load.ts';
import type { MixedWorkload } from './mixed/mixed-workload.ts';
import { type Probe, probeEveryMs } from './probe.ts';
import type { Rig } from './rig/rig.ts';
import type { StoredData } from './stored-data.ts';
import type { StruckCluster } from './struck-cluster.ts';

// Defines a drill round, and the faults that only send signals to processes. `scenarios/` has the faults that also need
// a `Rig`, which controls the nodes' network, disks and clocks.

export interface Stage {
  readonly cluster: StruckCluster;
  /** Controls the nodes' network, disks and clocks. Present only if the drill started the cluster itself. */
  readonly rig?: Rig;
  readonly load: Load;
  /** The tenant of the load. */
  readonly tenantId: number;
  /**
   * The transactions, watches, expiring rows and locks that run beside the plain reads and writes. Null if they are not
   * enabled.
   */
  readonly mixed: MixedWorkload | null;
  /** The data with which the drill filled the cluster before the first round, if any. */
  readonly stored?: StoredData;
  /** The clients that each send reads to one fixed node, in node order. */
  readonly probes: readonly Probe[];
  readonly registers: number;
  /** How long a pause or a partition lasts at least; each scenario has its own default. */
  readonly pauseMs?: number;
  /** The load of `noisy-tenant`, as a multiple of an ordinary busy tenant. */
  readonly noise?: number;
  readonly signal?: AbortSignal;
}

export interface Injected {
  /** A `FaultKind`, or the kind of a custom scenario. */
  readonly kind: string;
  readonly replicas: readonly number[];
  /** When the fault was injected. */
  readonly at: number;
  /** When the scenario first disturbed the cluster, if that was before `at`, such as by a pause before a kill. */
  readonly disturbedAt?: number;
  readonly repair: () => Promise<void>;
  /** Whether the write gap also covers the repair and the time right after it. */
  readonly measuresRepair?: boolean;
  /** Called after the repair. Describes what shows that the fault took effect, and throws if nothing does. */
  readonly evidence: () => Promise<string>;
}

export interface FaultRound {
  readonly isLast: boolean;
}

export type Inject = (stage: Stage, round: FaultRound) => Promise<Injected>;

/** The replicas other than `primary`, in the order in which they would succeed it. */
export function successors({ cluster }: Stage, primary: number): number[] {
  const all = cluster.members.map((member) => member.replica);
  return [...all.filter((replica) => replica > primary), ...all.filter((replica) => replica < primary)];
}

/** Kill -9 of the primary; it is started again once the others have gone on without it. */
const killPrimary: Inject = async (stage) => {
  const { cluster } = stage;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const at = performance.now();
  await cluster.signal(primary, 'SIGKILL');
  const replicas = [primary];
  const evidence = () => newProcesses(stage, before, replicas);
  return { kind: 'kill-primary', replicas, at, repair: () => cluster.restart(replicas), evidence };
};

/** Kill -9 of the backup that is next in line to become primary. */
export const killBackup: Inject = async (stage) => {
  const { cluster } = stage;
  const before = await answering(stage);
  const replicas = successors(stage, await cluster.primary()).slice(0, 1);
  const at = performance.now();
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  const evidence = async () => `${await newProcesses(stage, before, replicas)}; ${await viewChanges(stage, before)}`;
  return { kind: 'kill-backup', replicas, at, repair: () => cluster.restart(replicas), measuresRepair: true, evidence };
};

/** Kill -9 of every node at once; all are started again at once. */
export const killAll: Inject = async (stage) => {
  const { cluster } = stage;
  const before = await answering(stage);
  const at = performance.now();
  const replicas = cluster.members.map((member) => member.replica);
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  await cluster.restart(replicas);
  return {
    kind: 'kill-all',
    replicas,
    at,
    repair: async () => {},
    evidence: () => newProcesses(stage, before, replicas),
  };
};

/** Kill -9 of the primary and of the replica after it. */
export const killTwo: Inject = async (stage) => {
  const { cluster } = stage;
  const before = await answering(stage);
  const primary = await cluster.primary();
  const replicas = [primary, ...successors(stage, primary).slice(0, 1)];
  const at = performance.now();
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  const evidence = () => newProcesses(stage, before, replicas);
  return { kind: 'kill-two', replicas, at, repair: () => cluster.restart(replicas), evidence };
};

export function probeAt({ cluster, probes }: Stage, replica: number): Probe {
  const probe = probes[cluster.members.findIndex((member) => member.replica === replica)];
  if (probe === undefined) throw new Error(`node ${replica} has no probe`);
  return probe;
}

export const sleepUntil = ({ signal }: Stage, at: number): Promise<void> =>
  sleep(Math.max(0, at - performance.now()), undefined, signal === undefined ? {} : { signal });

export const pauseMsDefault = 10_000;

/** Pauses the primary with SIGSTOP. It resumes believing that it is still the primary. */
export const pausePrimary: Inject = async (stage) => {
  const { cluster } = stage;
  const before = await answering(stage);
  const { primary, at } = await stopPrimary(stage);
  const repair = async (): Promise<void> => {
    await sleepUntil(stage, at + (stage.pauseMs ?? pauseMsDefault));
    await everyRegisterWritten(stage, at);
    // From here on, any answer from the paused node's last state is stale.
    const probe = probeAt(stage, primary);
    const last = probe.askAll();
    await cluster.signal(primary, 'SIGCONT');
    await waitFor(
      `resumed node ${primary} to answer or refuse all pending queries`,
      async () => !probe.waits(last) || undefined,
      stage,
    );
  };
  return { kind: 'pause-primary', replicas: [primary], at, repair, evidence: () => viewChanged(stage, before) };
};

/** Pauses the primary before the kill: a resumed primary with queries in its sockets could serve stale reads. */
export const pauseThenKill: Inject = async (stage, round) => {
  const paused = await pausePrimary({ ...stage, pauseMs: stage.pauseMs ?? 0 }, round);
  await paused.repair();
  await acknowledgedMore(stage, 100);
  return { ...(await killPrimary(stage, round)), disturbedAt: paused.at };
};

/** The most attempts to pause the primary. An attempt fails if the node loses its role just before the signal. */
const stopAttemptsMax = 20;

/**
 * Stops the primary so that queries are the first thing it reads when it resumes. A process reads its sockets in
 * order of arrival, and a frame from the next view, read before any query, would hide that it answers without
 * confirmation. So the backups are paused briefly: the primary reads what they had sent and is stopped, the probe's
 * queries arrive, and only then do the backups resume.
 */
async function stopPrimary(stage: Stage): Promise<{ primary: number; at: number }> {
  const { cluster } = stage;
  for (let attempt = 1; attempt <= stopAttemptsMax; attempt++) {
    const primary = await cluster.primary();
    await waitFor(
      'the probe to connect to the primary',
      async () => probeAt(stage, primary).connected || undefined,
      stage,
    );
    const others = cluster.members.map((member) => member.replica).filter((replica) => replica !== primary);
    try {
      await Promise.all(others.map((replica) => cluster.signal(replica, 'SIGSTOP')));
      const at = await stopWithQueriesFirst(stage, primary, probeAt(stage, primary));
      if (at !== null) return { primary, at };
    } finally {
      // A process that has exited needs no SIGCONT.
      await Promise.allSettled(others.map((replica) => cluster.signal(replica, 'SIGCONT')));
    }
  }
  throw new Error(`no replica stayed primary long enough to be stopped, in ${stopAttemptsMax} attempts`);
}

/**
 * The timeout of a status request while the backups are paused. It is well below the shortest silence for which a
 * replica gives up its view.
 */
const statusTimeoutMs = 100;

/**
 * Pauses the primary, queues the probe's queries in its socket, and returns the time of the pause. Returns null if the
 * node was no longer the primary, or answered too slowly.
 */
async function stopWithQueriesFirst({ cluster }: Stage, primary: number, probe: Probe): Promise<number | null> {
  try {
    // Ask twice. The first answer shows that the primary has read what the backups had sent, and the second that
    // nothing more was waiting.
    await probe.status(statusTimeoutMs);
    const { role, status } = await probe.status(statusTimeoutMs);
    if (role !== 'primary' || status !== 'normal') return null;
  } catch {
    return null;
  }
  const at = performance.now();
  await cluster.signal(primary, 'SIGSTOP');
  probe.askAll();
  // Let the probe's regular polling send further queries, in case the node answered these before the signal stopped it.
  await sleep(2 * probeEveryMs);
  return at;
}

/**
 * Waits until every register has been written since the primary was stopped. Only a later primary can have acknowledged
 * a write that began while this one was stopped.
 */
export const everyRegisterWritten = (stage: Stage, at: number): Promise<true> =>
  waitFor(
    'an acknowledged write of every register since the primary was stopped',
    async () => (stage.load.writtenSince(at) >= stage.registers ? true : undefined),
    { timeoutMs: progressMsMax, ...stage },
  );

/**
 * How long to wait for acknowledgements before the cluster counts as stalled. It allows for a heavily loaded machine.
 */
const progressMsMax = 120_000;

/** Waits until that many more writes and reads have been acknowledged. */
export async function acknowledgedMore(stage: Stage, more: number): Promise<void> {
  const { load, cluster } = stage;
  const start = load.counts;
  try {
    await waitFor(
      `${more} more acknowledged writes and reads`,
      async () => {
        const now = load.counts;
        return now.writes - start.writes >= more && now.reads - start.reads >= more ? true : undefined;
      },
      { timeoutMs: progressMsMax, ...stage },
    );
  } catch (error) {
    stage.signal?.throwIfAborted();
    const rows = await cluster.statuses();
    const seen = { from: start, to: load.counts, statuses: rows };
    throw new Error(`${String(error)}; ${JSON.stringify(seen)}`);
  }
}
