import { type Hasher, randomPick } from '@kimberlite/base';
import type { Credentials } from '@kimberlite/host';
import { describeThrown } from '@kimberlite/machine/runtime';
import type { FailureKind } from '../checkers/checker.ts';
import { Cluster, type SimulatedStateMachine } from '../environment/cluster.ts';
import { formatAll } from '../environment/format-machines.ts';
import { Scheduler } from '../environment/scheduler.ts';
import { drawFaults } from '../nemesis/draw.ts';
import { type FaultKind, faultKinds, segmentFaultKinds } from '../nemesis/kinds.ts';
import { Nemesis } from '../nemesis/nemesis.ts';
import { planRun, type RunPlan } from '../plan.ts';
import { Callers, type MakeCall } from './callers.ts';
import type { MachineFailureKind } from './machine-checks.ts';

/**
 * The faults that an application's run cannot inject. They need the simulator's own tables or checkers, or they change
 * the cluster's members or their releases.
 */
const unsupported: readonly FaultKind[] = [
  'flip-state',
  'rude-client',
  'flood',
  'session-flood',
  'upgrade',
  'change-members',
  'lose-machine',
  ...segmentFaultKinds,
];

/** The faults that a run of an application's machine or functions can inject. */
export const applicationFaultKinds: readonly FaultKind[] = faultKinds.filter((kind) => !unsupported.includes(kind));

export interface ApplicationRunOptions {
  /** @default 3 or 5, chosen by the seed */
  readonly nodes?: number | undefined;
  /** @default crashes, and others chosen by the seed */
  readonly faults?: readonly FaultKind[] | undefined;
  readonly hasher: Hasher;
}

export interface ApplicationFailure {
  readonly kind: MachineFailureKind | 'function-failed' | FailureKind;
  readonly message: string;
  /** The last requests before the failure. */
  readonly recent: readonly string[];
}

export interface ApplicationRunResult {
  readonly seed: number;
  readonly failure: ApplicationFailure | null;
  /** Commands for which a client received what the application's code returned. */
  readonly acknowledged: number;
  /** The kinds of fault that occurred. */
  readonly faults: readonly FaultKind[];
  readonly traceHash: string;
}

/** What an application needs of its run. */
export interface ApplicationContext {
  /**
   * Returns the simulated cluster. Do not call it while the application is being created, because the cluster does not
   * exist yet.
   */
  readonly cluster: () => Cluster;
  readonly fail: (kind: ApplicationFailure['kind'], message: string) => void;
}

/** An application's machine or functions, with their checks and calls. */
export interface Application {
  readonly clients: number;
  /** The latest requests, in log order. */
  readonly recent: readonly string[];
  readonly createStateMachine: () => SimulatedStateMachine;
  readonly credentialsOf?: (client: number) => Credentials | undefined;
  readonly makeCall: MakeCall;
  /** Explains a run in which no command was acknowledged. */
  readonly whyHollow: () => string;
}

type CreateApplication = (context: ApplicationContext) => Application;

/** Virtual seconds for a healthy cluster to answer its first command. */
const startSecondsMax = 10;
/** Commands that must be acknowledged after the faults have stopped. */
const recoveredCallsMin = 10;

function planOf(seed: number, { nodes: wantedNodes, faults: wantedFaults }: ApplicationRunOptions): RunPlan {
  const random = new Scheduler(seed).random('plan');
  const nodes = wantedNodes ?? randomPick(random, [3, 3, 5]);
  const drawn = drawFaults(random, nodes).filter((kind) => applicationFaultKinds.includes(kind));
  const faults = wantedFaults ?? [...new Set<FaultKind>(['crash', ...drawn])];
  // Frequent checkpoints make restarts decode the state.
  const checkpointInterval = randomPick(random, [16, 24, 48]);
  return planRun(random, { nodes, faults, plan: { broken: [], exceeds: false, checkpointInterval } });
}

class ApplicationRun {
  private failure: ApplicationFailure | null = null;
  private readonly plan: RunPlan;
  private readonly application: Application;
  private readonly cluster: Cluster;
  private readonly workload: Callers;
  private readonly nemesis: Nemesis;

  constructor(seed: number, options: ApplicationRunOptions, create: CreateApplication) {
    const plan = planOf(seed, options);
    this.plan = plan;
    const application = create({ cluster: () => this.cluster, fail: (kind, message) => this.fail(kind, message) });
    this.application = application;
    this.cluster = new Cluster({
      seed,
      nodes: plan.nodes,
      checkpointInterval: plan.checkpointInterval,
      scrubSeconds: 2,
      hasher: options.hasher,
      options: {},
      createCheckers: () => [],
      createStateMachine: application.createStateMachine,
      credentialsOf: application.credentialsOf,
    });
    this.workload = new Callers(this.cluster, application.clients, application.makeCall);
    this.nemesis = new Nemesis({ cluster: this.cluster, workload: this.workload, plan, script: undefined });
  }

  fail(kind: ApplicationFailure['kind'], message: string): void {
    if (this.cluster.failure !== null) return;
    this.failure = { kind, message, recent: [...this.application.recent] };
    this.cluster.fail('replica', kind);
  }

  execute(): void {
    const { cluster, workload, nemesis, plan } = this;
    const { history } = workload;
    formatAll(cluster, () => cluster.machines.forEach((_, index) => cluster.boot(index)));
    workload.start();
    if (!this.within(startSecondsMax, () => history.acknowledged > 0))
      return this.fail('hollow', this.application.whyHollow());
    nemesis.start();
    this.within(plan.seconds, () => false);
    if (cluster.failure !== null) return;
    nemesis.calm();
    nemesis.stop();
    const before = history.acknowledged;
    if (!this.expect('no commands succeed after the faults', () => history.acknowledged >= before + recoveredCallsMin))
      return;
    workload.isRunning = false;
    if (!this.expect('calls never complete', () => workload.isIdle)) return;
    // Every replica restarts, and so rebuilds its state from a checkpoint and the log.
    cluster.machines.forEach((_, index) => cluster.crash(index));
    nemesis.restoreAll();
    this.expect('the replicas do not converge on the acknowledged commands', () => this.hasConverged());
  }

  result(seed: number): ApplicationRunResult {
    const { cluster, workload, nemesis } = this;
    const other = cluster.failure && {
      kind: cluster.failure.kind,
      message: cluster.failure.message,
      recent: this.application.recent,
    };
    const { acknowledged } = workload.history;
    return {
      seed,
      failure: this.failure ?? other,
      acknowledged,
      faults: [...nemesis.fired.keys()],
      traceHash: cluster.trace.hash(),
    };
  }

  private hasConverged(): boolean {
    const { states, nodes, primary } = this.cluster;
    if (primary === null || states.length < nodes) return false;
    const { machine, state, applied } = primary;
    if (machine.position(state) < this.workload.history.lastPosition) return false;
    return states.every(
      (other) => other.applied === applied && machine.stateHash(other.state) === machine.stateHash(state),
    );
  }

  /**
   * Runs until `isReached` holds, and returns whether it did in time. A timeout is a liveness failure, unless the disks
   * have lost more than the protocol tolerates.
   */
  private expect(problem: string, isReached: () => boolean): boolean {
    const reached = this.within(this.plan.patienceSeconds, isReached);
    if (!reached && !this.nemesis.budget.exceeded) this.fail('liveness', problem);
    return reached;
  }

  /** Runs until the condition holds, the run fails or the virtual time is up. Returns whether it holds. */
  private within(seconds: number, isReached: () => boolean): boolean {
    const { cluster, nemesis } = this;
    const { scheduler } = cluster;
    const untilUs = scheduler.nowUs + seconds * 1_000_000;
    while (cluster.failure === null) {
      if (isReached()) return true;
      if (scheduler.step(Math.min(untilUs, nemesis.nextAtUs))) continue;
      if (nemesis.nextAtUs > untilUs) break;
      scheduler.runUntil(nemesis.nextAtUs);
      nemesis.act();
    }
    return false;
  }
}

/** Runs an application on a simulated cluster under faults. The same seed and options give the same run. */
export function runApplication(
  seed: number,
  options: ApplicationRunOptions,
  create: CreateApplication,
): ApplicationRunResult {
  const run = new ApplicationRun(seed, options, create);
  try {
    run.execute();
  } catch (error) {
    run.fail('fatal', describeThrown(error, 'stack'));
  }
  return run.result(seed);
}
