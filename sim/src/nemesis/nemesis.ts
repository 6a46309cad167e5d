import { AssertionError, type RandomState, randomChance } from '@kimberlite/base';
import { trueClock } from '../environment/clock.ts';
import type { Cluster } from '../environment/cluster.ts';
import { isSimulatedDiskError, noFaults } from '../environment/disk.ts';
import { calmLink } from '../environment/network.ts';
import type { RunPlan } from '../plan.ts';
import { randomExponential, shuffled } from '../random.ts';
import { restartUs } from '../environment/supervisor.ts';
import { describeAction, type FaultAction } from './action.ts';
import { applyAction } from './apply.ts';
import { DamageBudget } from './damage-budget.ts';
import { breakFor } from './broken.ts';
import { DiskTraps } from './disk-traps.ts';
import { FaultDraws } from './draw.ts';
import { drawExcess } from './draw-disk.ts';
import { type FaultKind, isAmbient, isSegmentFault } from './kinds.ts';
import type { Excuse, FaultWorkload, FaultWorld } from './world.ts';

/**
 * The fault injector. It draws faults from its own random stream, or follows a script. Both paths inject at the same
 * points in the event order, so a run's `executed` list replays it exactly.
 */
export class Nemesis {
  /** How often each kind of fault took effect. */
  readonly fired = new Map<FaultKind, number>();
  /** The applied actions, in order. */
  readonly executed: FaultAction[] = [];
  readonly budget: DamageBudget;
  private readonly cluster: Cluster;
  private readonly plan: RunPlan;
  private readonly world: FaultWorld;
  private readonly random: RandomState;
  private readonly draws: FaultDraws;
  /**
   * The faults that wait for a disk call, indexed by replica. Entries are created on demand for machines that are added
   * later.
   */
  private readonly traps: DiskTraps[] = [];
  private readonly excuses: Set<Excuse>[] = [];
  private readonly script: readonly FaultAction[] | null;
  /** The index of the script's next action. */
  private done = 0;
  /** Actions that have been drawn and are due later. */
  private pending: FaultAction[] = [];
  private meanIntervalUs: number;
  private startUs = 0;
  private drawAtUs = 0;
  private round: FaultKind[] = [];
  private on = false;
  private extended = false;

  constructor(options: {
    readonly cluster: Cluster;
    readonly workload: FaultWorkload;
    readonly plan: RunPlan;
    readonly script: readonly FaultAction[] | undefined;
  }) {
    const { cluster, workload, plan, script } = options;
    this.cluster = cluster;
    this.plan = plan;
    this.script = script === undefined ? null : [...script].sort((a, b) => a.atUs - b.atUs);
    this.random = cluster.scheduler.random('nemesis');
    this.budget = new DamageBudget(cluster, plan.weak);
    cluster.excuse = (replica, error) =>
      [...(this.excuses[replica] ?? [])].filter((excuse) => excuse(error)).length > 0;
    cluster.machines.forEach((_, replica) => this.trapsOf(replica));
    this.draws = new FaultDraws({
      cluster,
      budget: this.budget,
      random: this.random,
      plan,
      hasStruck: (kind) => this.fired.has(kind),
    });
    // Cap the interval between faults, so that the run has time to inject every enabled kind.
    const longest = (plan.seconds * 1_000_000) / (2 + 1.3 * plan.faults.length);
    this.meanIntervalUs = Math.min(longest, plan.meanIntervalUs);
    this.world = {
      cluster,
      workload,
      budget: this.budget,
      traps: (replica) => this.trapsOf(replica),
      excuses: (replica) => (this.excuses[replica] ??= new Set()),
      later: (us, then) => void cluster.scheduler.after(us, () => this.on && then()),
      isLeftBroken: (replica) => plan.broken.some((broken) => broken.replica === replica),
      struck: (kind) => this.count(kind),
    };
    // Archive frames from the start, so that those of the first view can be replayed.
    const sendsOld = (kind: string): boolean => kind === 'old-messages' || kind === 'replay';
    cluster.network.keepsOld = plan.faults.some(sendsOld) || (script?.some(({ kind }) => sendsOld(kind)) ?? false);
  }

  private trapsOf(replica: number): DiskTraps | null {
    const machine = this.cluster.machines[replica];
    if (machine === undefined) return null;
    return (this.traps[replica] ??= new DiskTraps(machine.storage));
  }

  start(): void {
    this.on = true;
    this.startUs = this.cluster.scheduler.nowUs;
    if (this.script !== null) return;
    for (const action of this.draws.ambient()) this.execute(action);
    this.wait();
  }

  /** The virtual time of the next action. The action runs after every event due by then. */
  get nextAtUs(): number {
    if (!this.on) return Number.POSITIVE_INFINITY;
    const next = this.script === null ? this.pending[0] : this.script[this.done];
    const nextUs = next === undefined ? Number.POSITIVE_INFINITY : this.startUs + next.atUs;
    return this.script === null ? Math.min(this.drawAtUs, nextUs) : nextUs;
  }

  /** Whether the script or the run has ended the fault phase. */
  get isCalm(): boolean {
    return this.executed.at(-1)?.kind === 'calm';
  }

  /** Applies the action that is due, or draws the next fault. */
  act(): void {
    if (this.script !== null) {
      const next = this.script[this.done++];
      if (next !== undefined) this.execute(next);
      return;
    }
    const next = this.pending[0];
    if (next !== undefined && this.startUs + next.atUs <= this.cluster.scheduler.nowUs) {
      this.pending.shift();
      this.execute(next);
      return;
    }
    this.strikeNext();
    this.wait();
  }

  /** Records the end of the faults, so that a replay ends them at the same moment. */
  calm(): void {
    if (this.isCalm) return;
    const atUs = this.sinceStartUs();
    if (this.plan.exceeds && this.script === null) {
      const { cluster, budget, random } = this;
      for (const action of drawExcess({ cluster, budget, random, atUs })) this.execute(action);
    }
    this.execute({ kind: 'calm', atUs });
  }

  /** Ends all faults and restores everything, except the replicas that the plan leaves broken. */
  stop(): void {
    const { cluster, plan } = this;
    this.collectAmbient();
    this.on = false;
    cluster.whenTurned = null;
    cluster.network.taps.clear();
    cluster.network.setFaults(calmLink);
    cluster.links.setFaults(calmLink);
    this.traps.forEach((traps) => traps.clear());
    for (const machine of cluster.machines) {
      machine.clock.setError(trueClock);
      Object.assign(machine.storage.faults, noFaults);
      machine.disarm();
    }
    cluster.excuse = (replica, error) => {
      // If damage exceeded the budget, a replica may refuse to run with an error. A failed assertion is still a bug.
      if (this.budget.exceeded) return !(error instanceof AssertionError);
      if (!isSimulatedDiskError(error)) return false;
      // Restart the process without failing the run. Its disk call failed before the faults ended, and it has only now
      // exited.
      cluster.scheduler.after(restartUs, () => cluster.boot(replica));
      return true;
    };
    this.restoreAll();
    for (const { replica } of plan.broken) this.leaveBroken(replica);
    // Break a replica again whenever it boots, so that the replacement of a lost machine also stays broken if the plan
    // says so.
    cluster.whenBooted = (replica) => this.leaveBroken(replica);
  }

  private leaveBroken(replica: number): void {
    const broken = this.plan.broken.find((each) => each.replica === replica);
    if (broken !== undefined) breakFor(this.cluster, replica, broken.how);
  }

  /** Restores every link and runs every machine. */
  restoreAll(): void {
    const { cluster } = this;
    cluster.whenBooted = null;
    cluster.network.heal();
    cluster.links.heal();
    cluster.machines.forEach((machine, index) => {
      machine.resume();
      // Crash a process that is stopping, so that it can boot now. It would otherwise exit later and never be
      // restarted.
      if (machine.host?.phase === 'stopping' || machine.host?.phase === 'stopped') cluster.crash(index);
      cluster.boot(index);
    });
  }

  /** Whether every enabled kind has taken effect. Always false with a script, which ends the phase itself. */
  get struckAll(): boolean {
    return this.script === null && this.unfired().length === 0;
  }

  /** The enabled kinds that must still take effect. */
  unfired(): readonly FaultKind[] {
    const met = this.ambientCounts();
    const { faults } = this.plan;
    const required = faults.every(isSegmentFault) ? faults : faults.filter((kind) => !isSegmentFault(kind));
    return required.filter((kind) => !this.fired.has(kind) || met.get(kind) === 0);
  }

  /**
   * Extends the phase because too few calls were answered or some kind has not taken effect. Only such kinds are
   * injected from now on. If the clients lag, faults become rarer, but at least two should still fit into `seconds`.
   */
  extend(seconds: number): void {
    this.extended = true;
    this.round = [];
    const rarest = (seconds * 1_000_000) / (2 * backOffFactor);
    if (this.isBehind()) this.meanIntervalUs = Math.max(this.meanIntervalUs, Math.min(2 * this.meanIntervalUs, rarest));
  }

  private sinceStartUs(): number {
    return this.cluster.scheduler.nowUs - this.startUs;
  }

  /** Whether commands are being acknowledged too slowly to reach the plan's minimum. */
  private isBehind(): boolean {
    const { plan, world } = this;
    const passed = Math.min(1, this.sinceStartUs() / (plan.seconds * 1_000_000));
    const wanted = plan.acknowledgedMin * passed;
    return world.workload.history.acknowledged < wanted;
  }

  private wait(): void {
    const mean = this.isBehind() ? backOffFactor * this.meanIntervalUs : this.meanIntervalUs;
    const delay = Math.min(randomExponential(this.random, mean), 3 * mean);
    this.drawAtUs = this.cluster.scheduler.nowUs + Math.floor(delay);
  }

  /** Cycles through the enabled kinds in shuffled rounds, so that each is injected even in a short run. */
  private strikeNext(): void {
    if (this.round.length === 0) {
      // Expensive kinds are injected once. The rest repeat until the phase is extended.
      const repeats = (kind: FaultKind): boolean => !this.extended && !onceOnly(kind);
      const kinds = this.plan.faults.filter((kind) => !isAmbient(kind) && (!this.fired.has(kind) || repeats(kind)));
      this.round = shuffled(this.random, kinds);
    }
    const kind = this.round.pop();
    if (kind !== undefined && !this.strike(kind) && randomChance(this.random, 0.8)) this.round.unshift(kind);
  }

  private strike(kind: FaultKind): boolean {
    const atUs = this.sinceStartUs();
    let struck = false;
    for (const action of this.draws.strike(kind, atUs)) {
      if (action.atUs > atUs) this.pending.push(action);
      else struck = this.execute(action) || struck;
    }
    this.pending.sort((a, b) => a.atUs - b.atUs);
    return struck;
  }

  /** Applies and records an action. Returns false, and records nothing, if it had no effect. */
  private execute(action: FaultAction): boolean {
    const { cluster } = this;
    // First run every event that is due now, including those that the previous action caused. A script records only
    // times, so a replay can reproduce the order only if actions always come last.
    if (cluster.scheduler.runUntil(cluster.scheduler.nowUs, () => cluster.failure !== null)) return false;
    // Record it first: if applying it trips an assertion, the script must reproduce that failure.
    this.executed.push(action);
    const effect = applyAction(this.world, action);
    if (effect === 'nothing') {
      this.executed.pop();
      return false;
    }
    cluster.note('fault', describeAction(action));
    cluster.runObserver?.fault(action);
    if (effect === 'struck' && action.kind !== 'calm' && action.kind !== 'exceed') this.count(action.kind);
    return true;
  }

  private count(kind: FaultKind): void {
    this.fired.set(kind, (this.fired.get(kind) ?? 0) + 1);
  }

  /** For the kinds that count only if they affect a frame, the number of frames affected. */
  private ambientCounts(): ReadonlyMap<FaultKind, number> {
    const { lost, duplicated, reordered, replayed } = this.cluster.network.counts;
    return new Map<FaultKind, number>([
      ['loss', lost],
      ['duplication', duplicated],
      ['reordering', reordered],
      ['replay', replayed],
    ]);
  }

  private collectAmbient(): void {
    for (const [kind, by] of this.ambientCounts()) {
      if (!this.fired.has(kind)) continue;
      if (by > 0) this.fired.set(kind, by);
      else this.fired.delete(kind);
    }
  }
}

/** Multiplies the interval between faults while too few commands are acknowledged. */
const backOffFactor = 3;

const onceOnly = (kind: FaultKind): boolean => kind === 'flood' || kind === 'session-flood';
