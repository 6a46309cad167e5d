import { errorMessage } from '@kimberlite/base/internal';
import { ApplicationLoad } from './application/application-load.ts';
import type { ApplicationOptions } from './application/record.ts';
import type { ApplicationStage } from './application/stage.ts';
import { untilAborted } from './application/until-aborted.ts';
import { type ApplicationReport, withApplicationReport } from './application-report/summary.ts';
import { acknowledgedMore, type Inject, type Injected, type Stage } from './faults.ts';
import { type HashesAtOp, isDiverged } from './hashes.ts';
import { Load, longestGap } from './load.ts';
import type { KindVerdict } from './mixed/findings.ts';
import { MixedWorkload } from './mixed/mixed-workload.ts';
import { Probe } from './probe.ts';
import { Rig, type Setup, type Sizes } from './rig/rig.ts';
import type { FileSystem } from './rig/volume.ts';
import { type ScenarioName, scenarios } from './scenario-table.ts';
import { StoredData } from './stored-data.ts';
import type { StruckCluster } from './struck-cluster.ts';
import { type FinalState, judge, type Verdict } from './verdict.ts';

export { isScenario, type ScenarioName, scenarios } from './scenario-table.ts';

/**
 * `plain` inserts rows and writes and reads registers. `mixed` adds transactions, watches, expiring rows and locks.
 */
export const workloads = ['plain', 'mixed'] as const;
export type WorkloadName = (typeof workloads)[number];

export interface Observer {
  stop(): Promise<void>;
}

/** A scenario that the caller supplies, instead of naming one in `scenario-table.ts`. */
export interface CustomScenario {
  readonly name: string;
  readonly inject: Inject;
}

/** A workload module, and how its application gets onto a cluster. */
export interface DrillApplication extends ApplicationOptions {
  /** Adds what the application needs to the setup of a scratch cluster. */
  readonly scratchSetup: (setup: Setup, env: Readonly<Record<string, string>>) => Setup;
  readonly openStage: (
    where: Pick<Stage, 'cluster' | 'rig'> & Pick<RoundsOptions, 'signal' | 'onProgress'>,
  ) => Promise<ApplicationStage>;
}

/** Options shared by drills on new and running clusters. */
export interface RoundsOptions {
  readonly rounds: number;
  /** Number of acknowledged writes, and of reads, to wait for before and after each fault. */
  readonly acknowledgedMin: number;
  /**
   * Number of SDK clients.
   * @default 4
   */
  readonly clients?: number;
  /**
   * Number of calls that each client keeps in flight.
   * @default 8
   */
  readonly concurrency?: number;
  /**
   * The operations that the clients run.
   * @default 'plain'
   */
  readonly workload?: WorkloadName;
  /** An application whose users act beside the drill's own clients. */
  readonly application?: DrillApplication;
  /**
   * Minimum time that a process stays paused or a partition lasts, in milliseconds.
   * @default 10000 for `pause-primary`, 0 for `kill-primary`, 4000 for partitions
   */
  readonly pauseMs?: number;
  /**
   * The load of `noisy-tenant`, as a multiple of an ordinary busy tenant.
   * @default 10
   */
  readonly noise?: number;
  /** Called with each line of progress output. */
  readonly onProgress?: (line: string) => void;
  /** Called once the cluster is up. The observer is stopped before the cluster closes. */
  readonly observe?: (stage: Stage) => Observer;
  /** Aborts the drill and stops everything it started. The drill rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface ScenarioOptions extends RoundsOptions, Sizes {
  /** Path of the `kimberlite.js` that formats and starts the nodes. */
  readonly bin: string;
  /** A new or empty directory for data, configuration files and logs. */
  readonly directory: string;
  readonly nodes: number;
  /**
   * Runs the cluster with TLS and tokens.
   * @default false
   */
  readonly secure?: boolean;
  /** Path of an older `kimberlite.js`, from which `rolling-upgrade` upgrades. */
  readonly from?: string;
  /**
   * The file system of the nodes' volumes in `power-cut`.
   * @default 'ext4'
   */
  readonly fileSystem?: FileSystem;
}

export interface Fault {
  /** A `FaultKind`, or the kind that a custom scenario returned. */
  readonly kind: string;
  readonly replicas: readonly number[];
  /** When the fault was injected, on the clock of `performance.now()`. */
  readonly startedAt: number;
  /** When an earlier step began that users also notice, such as the pause in `kill-primary`. */
  readonly disturbedAt?: number;
  /** When the repair had finished, on the same clock. */
  readonly endedAt: number;
  /** The observations that show that the fault took effect. */
  readonly evidence: string;
  /** Longest interval around the fault in which no client had a write acknowledged, in milliseconds. */
  readonly writeGapMs: number;
}

export interface DrillReport extends Verdict {
  /** A `ScenarioName`, or the name of a custom scenario. */
  readonly scenario: string;
  readonly writeGapMs: { readonly p50: number; readonly max: number };
  readonly faults: readonly Fault[];
  /** The replicas' state hash after the last round. Empty if hashes were not compared. */
  readonly stateHash: string;
  /** Number of reads answered to probes, which each query one node whatever its role. */
  readonly probeReads: number;
  /** How many of the `probeReads` a backup answered. */
  readonly backupReads?: number;
  /** One verdict per feature of the mixed workload, and one for stored data. Empty without either. */
  readonly kinds: readonly KindVerdict[];
  /** Present if an application was part of the load. */
  readonly application?: ApplicationReport;
}

const registers = 24;

/** Time for started processes to come up and catch up on a loaded machine. */
const startMsMax = 240_000;

/** Runs a scenario on a new cluster in `options.directory`. */
export async function runScenario(
  chosen: ScenarioName | CustomScenario,
  options: ScenarioOptions,
): Promise<DrillReport> {
  options.signal?.throwIfAborted();
  const setup = typeof chosen === 'string' ? scenarios[chosen].setup : {};
  // Open the application first, because the nodes need the addresses of its mocks.
  const users = await openApplication(options, true);
  let rig: Rig | undefined;
  try {
    rig = await Rig.create((users && options.application?.scratchSetup(setup, users.env)) ?? setup, options);
    rig.cluster.startAll();
    rig.partner?.startAll();
    return await drillWith(users, chosen, rig.cluster, { ...options, rig, tenantId: 1 });
  } finally {
    await Promise.all([users?.close(), rig?.close()]);
  }
}

type ClusterOptions = RoundsOptions & { readonly tenantId: number; readonly rig?: Rig };

/**
 * Runs the load, injects faults in rounds, and checks the clients' history against the final state. Closes the
 * cluster. `tenantId` must be unused.
 */
export async function drillCluster(
  chosen: ScenarioName | CustomScenario,
  cluster: StruckCluster,
  options: ClusterOptions,
): Promise<DrillReport> {
  const users = await openApplication(options, false).catch(async (error: unknown) => {
    await cluster.close();
    throw error;
  });
  return drillWith(users, chosen, cluster, options);
}

const openApplication = async ({ application, signal }: RoundsOptions, isScratch: boolean) =>
  application && ApplicationLoad.open({ ...application, signal }, isScratch);

interface LoadedStage extends Stage {
  readonly users: ApplicationLoad | undefined;
}

async function drillWith(
  users: ApplicationLoad | undefined,
  chosen: ScenarioName | CustomScenario,
  cluster: StruckCluster,
  options: ClusterOptions,
): Promise<DrillReport> {
  const scenario = typeof chosen === 'string' ? { name: chosen, inject: scenarios[chosen].inject } : chosen;
  const { signal, tenantId, rig } = options;
  const aborted = signal === undefined ? {} : { signal };
  const { endpoints, access = {} } = cluster;
  const { clients = 4, concurrency = 8, pauseMs, noise } = options;
  const load = new Load({ endpoints, access, tenantId, clients, concurrency, registers, ...aborted });
  const probes = endpoints.map((endpoint) => new Probe(endpoint, { access, registers, tenantId }));
  const mixed = options.workload === 'mixed' ? new MixedWorkload({ endpoints, access, tenantId, ...aborted }) : null;
  const sizes = { ...(pauseMs !== undefined && { pauseMs }), ...(noise !== undefined && { noise }) };
  const own = rig && { rig, ...(rig.dataBytes > 0 && { stored: new StoredData(rig, rig.dataBytes) }) };
  const stage: LoadedStage = { users, cluster, load, tenantId, mixed, probes, registers, ...aborted, ...sizes, ...own };
  let observer: Observer | undefined;
  try {
    await untilAborted(prepare(stage, options), signal);
    observer = options.observe?.(stage);
    return await untilAborted(drillOn(stage, scenario, options), signal);
  } finally {
    await Promise.allSettled([observer?.stop()]);
    for (const probe of probes) probe.close();
    // Halting the rig ends a deploy that is still running.
    if (users) void rig?.halt().catch(() => {});
    await users?.close();
    // Close the nodes first: closing a client would wait for a stopped node.
    await cluster.close();
    await Promise.allSettled([load.close(), mixed?.close(), stage.stored?.close()]);
  }
}

interface Rounds {
  readonly faults: Fault[];
  readonly hashes: HashesAtOp[];
}

async function prepare({ cluster, load, mixed, stored, users }: LoadedStage, options: ClusterOptions): Promise<void> {
  await cluster.primary(startMsMax);
  await stored?.prepare();
  await load.prepare();
  await mixed?.prepare();
  const { application, onProgress } = options;
  if (application === undefined) return;
  await users?.start(async () => {
    const opened = await application.openStage({ ...options, cluster });
    onProgress?.(`starting ${users.count} user(s) with seed ${application.seed}`);
    return opened;
  });
}

async function drillOn(stage: LoadedStage, scenario: CustomScenario, options: RoundsOptions): Promise<DrillReport> {
  const { cluster, load, mixed, stored, probes, users } = stage;
  const { name } = scenario;
  const startedAt = performance.now();
  options.onProgress?.(`${name}: ${cluster.members.length} nodes are up`);
  for (const probe of probes) probe.start();
  const done: Rounds = { faults: [], hashes: [] };
  const troubles: string[] = [];
  let final: FinalState | null = null;
  try {
    await runRounds(stage, scenario, options, done);
    final = await readFinal(stage);
    await mixed?.settle();
    await stored?.settle();
    await users?.finish();
  } catch (error) {
    stage.signal?.throwIfAborted();
    // A cluster that does not recover or answer fails the verdict.
    troubles.push(errorMessage(error));
    final ??= await readAfterFailure(stage);
    // Calls in flight may have taken effect, so the history must record them before it is checked.
    await Promise.all([load.close(), mixed?.close(), stored?.close()]);
    await load.stop();
  }
  const probed = probes.flatMap((probe) => probe.history);
  troubles.push(...probes.flatMap((probe) => probe.problems));
  const kinds = [mixed?.judge(load.history) ?? [], stored?.judge() ?? []].flat();
  troubles.push(...kinds.flatMap(({ problems }) => problems));
  const { faults, hashes } = done;
  const gaps = faults.map((fault) => fault.writeGapMs).sort((a, b) => a - b);
  const report: DrillReport = {
    scenario: name,
    ...judge({ history: [...load.history, ...probed], final, hashes, troubles }),
    writeGapMs: { p50: gaps[Math.floor((gaps.length - 1) / 2)] ?? 0, max: gaps.at(-1) ?? 0 },
    faults,
    stateHash: hashes.at(-1)?.hashes[0] ?? '',
    probeReads: probed.length,
    backupReads: probes.reduce((sum, probe) => sum + probe.backupReads, 0),
    kinds,
  };
  return users ? withApplicationReport(report, users.record(), startedAt, users.env) : report;
}

const readFinal = async ({ load }: Stage): Promise<FinalState> => ({
  rows: await load.readAll('rows'),
  registers: await load.readAll('registers'),
});

/**
 * Reads the final tables after a failed round. A node that lost acknowledged writes often stops, which fails the round,
 * but the other nodes can still show the loss. Returns null if the cluster does not answer, or if the drill did not
 * start it.
 */
async function readAfterFailure(stage: Stage): Promise<FinalState | null> {
  if (stage.rig === undefined) return null;
  await Promise.all([stage.rig.halt(), stage.load.stop()]);
  return readFinal(stage).catch(() => null);
}

/** Appends each round to `done`. Ends early if the replicas' states differ, or the application has failed. */
async function runRounds(
  stage: LoadedStage,
  { name, inject }: CustomScenario,
  options: RoundsOptions,
  done: Rounds,
): Promise<void> {
  const { rounds, acknowledgedMin, onProgress } = options;
  for (let round = 1; round <= rounds; round++) {
    const say = (what: string): void => onProgress?.(`${name} ${round}/${rounds}: ${what}`);
    const fault = await runRound(stage, () => inject(stage, { isLast: round === rounds }), acknowledgedMin, say);
    done.faults.push(fault);
    const hashes = await stage.cluster.settled(startMsMax);
    done.hashes.push(hashes);
    const compared = hashes.hashes.length > 0 ? '' : '; states not compared, because other clients are writing';
    say(`gap ${fault.writeGapMs.toFixed(0)} ms, ${stage.load.acknowledged} acknowledged${compared}`);
    if (isDiverged(hashes) || stage.users?.hasFailed) return;
  }
}

async function runRound(
  stage: LoadedStage,
  inject: () => Promise<Injected>,
  acknowledgedMin: number,
  say: (what: string) => void,
): Promise<Fault> {
  const { load, mixed, stored, users } = stage;
  load.start();
  mixed?.start();
  stored?.start();
  await acknowledgedMore(stage, acknowledgedMin);
  const { kind, replicas, at, disturbedAt, repair, measuresRepair = false, evidence } = await inject();
  say(`${kind} hit replica ${replicas.join(', ')}`);
  await Promise.all([acknowledgedMore(stage, acknowledgedMin), users?.actDuringFault()]);
  const repairBeganAt = performance.now();
  await repair();
  const endedAt = performance.now();
  await acknowledgedMore(stage, 100);
  const writeGapMs = longestGap(load.writtenAt, at, measuresRepair ? performance.now() : repairBeganAt);
  const observed = await evidence();
  await users?.actAfterRepair();
  await Promise.all([load.stop(), mixed?.stop(), stored?.stop()]);
  return {
    kind,
    replicas,
    startedAt: at,
    endedAt,
    evidence: observed,
    writeGapMs,
    ...(users && disturbedAt !== undefined && { disturbedAt }),
  };
}
