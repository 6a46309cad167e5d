import { formatView, type Hasher } from '@kimberlite/base';
import { defaultTiming } from '@kimberlite/client';
import type { KernelState } from '@kimberlite/kernel';
import { membersOf, type Replica } from '@kimberlite/vsr';
import type { Failure } from './checkers/checker.ts';
import { createCheckers } from './checkers/index.ts';
import { isOnSomeDisk } from './checkers/durable-bytes.ts';
import { Cluster } from './environment/cluster.ts';
import { formatAll, simCluster } from './environment/format-machines.ts';
import type { ClusterClient } from './clients/cluster-client.ts';
import type { FaultAction } from './nemesis/action.ts';
import { Nemesis } from './nemesis/nemesis.ts';
import type { RunOptions } from './options.ts';
import { PlainClient } from './clients/plain-client.ts';
import { planRun, type RunPlan } from './plan.ts';
import { ScenarioRunner, Stage } from './nemesis/scenario.ts';
import { rudeClientNumber } from './clients/misbehaving-clients.ts';
import { Scheduler } from './environment/scheduler.ts';
import { SdkClient } from './clients/sdk-client.ts';
import { endpointOf } from './clients/session-links.ts';
import { Watcher } from './clients/watcher.ts';
import { awaitsTimer, followedTopic } from './workloads/deliveries.ts';
import { simTenant, Workload } from './workloads/workload.ts';

export interface RunStats {
  readonly nodes: number;
  /** The total number of client calls. */
  readonly calls: number;
  /** Commands that were acknowledged, rejections included. */
  readonly acknowledged: number;
  /** Queries that were answered. */
  readonly reads: number;
  readonly unknown: number;
  readonly notApplied: number;
  readonly commits: number;
  /** View changes since the faults began. Always 0 for a single replica. */
  readonly viewChanges: number;
  /** Boots while another replica was in a view change, or after a crash in the middle of one. */
  readonly restartsDuringViewChange: number;
  readonly crashes: number;
  /** How often each kind of fault was injected. */
  readonly faults: Readonly<Record<string, number>>;
  /** Names of the coverage marks that were hit (`coverageMarks` lists all there are). */
  readonly marks: readonly string[];
  readonly messages: number;
  readonly events: number;
  readonly simulatedSeconds: number;
  /** Whether disk damage exceeded what the protocol tolerates, and if so whether the cluster continued. */
  readonly exceeded: 'no' | 'went-on' | 'stopped';
}

export interface RunResult {
  readonly seed: number;
  readonly ok: boolean;
  readonly failure: Failure | null;
  readonly traceHash: string;
  readonly stats: RunStats;
  /** The state hash of each replica that is running at the end. */
  readonly stateHashes: readonly string[];
  /** The choices made before the run. Pass it as `options.plan` to repeat them. */
  readonly plan: RunPlan;
  /** The injected faults. Pass them as `options.script`, with the same seed and plan, to reproduce the run. */
  readonly script: readonly FaultAction[];
  /** One line per event, if `recordTrace` was set. */
  readonly trace: readonly string[];
}

/** Bound of the phase before the faults, in virtual seconds: well above every timeout of the protocol. */
const startSecondsMax = 10;
/** Runs are short: a disk is read through from two seconds after a boot on, and at the pace of a small one again and again. */
const busyScrubSeconds = 2;
/** Calls that must be answered after the faults have stopped. */
const recoveredCallsMin = 20;
/** Messages a second between any two replicas of an idle cluster: heartbeats, their answers, pings. */
const idleMessagesPerPairMax = 150;
/** Times that the phase of faults goes on for half its length, for want of answers or of a fault that struck. */
const extensionsMax = 8;
/** A scenario gets so many virtual seconds more than the faults. */
const scenarioSecondsMax = 20;
/** Load after the first calls were answered again: none of it may stay without an answer. */
const settledSeconds = 0.5;
/**
 * A call that is given up this long after that had all the time it needed. Its connection may have died in silence as the
 * faults ended: the SDK takes one to the primary for dead after `deadLinkMs`, and then has another within half a second.
 */
const patienceUs = (defaultTiming.deadLinkMs + 500) * 1000;
/** And the longest that a plain client stays with a replica that is broken and believes itself the primary. */
const wanderUs = 1_400_000;

/** A primary counts on what a replica told it last for no longer than this, and then does what follows from it. */
const wordLastsUs = 3_000_000;
/** Clients that break the rules have asked for all they want by then, and hung up. */
const rudeSecondsMax = 2;

class Run {
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly nemesis: Nemesis;
  private readonly plan: RunPlan;
  private readonly clients: readonly ClusterClient[];
  private readonly watchers: readonly Watcher[];
  private readonly scenario: RunOptions['ploy'];
  private readonly eventsMax: number;
  private readonly endsWhenCalm: boolean;
  private viewChangesBefore = 0;
  /** The disks had lost too much to go on. */
  private stopped = false;
  /** Replicas that are not expected to work just now. */
  private readonly brokenNow = new Set<number>();
  private brokenSinceUs = 0;
  /** From the beginning of the faults to their end. */
  private play: ScenarioRunner | null = null;
  private playing = false;

  constructor(seed: number, options: RunOptions, hasher: Hasher | undefined) {
    const setup = { seed, options, createCheckers, ...(hasher === undefined ? {} : { hasher }) };
    this.scenario = options.ploy;
    this.eventsMax = options.eventsMax ?? Number.POSITIVE_INFINITY;
    this.endsWhenCalm = options.endsWhenCalm ?? false;
    this.plan = planRun(new Scheduler(seed).random('plan'), options);
    const { plan } = this;
    this.cluster = new Cluster({
      ...setup,
      nodes: plan.nodes,
      checkpointInterval: plan.checkpointInterval,
      scrubSeconds: plan.scrubSeconds ?? busyScrubSeconds,
      upgrades: plan.faults.includes('upgrade'),
    });
    const { cluster } = this;
    const { scheduler, links, codec, hasher: clusterHasher } = cluster;
    const machines = (): number => cluster.nodes;
    const { nodes, giveUpUs } = plan;
    this.clients = plan.clients.map((kind, index) => {
      const shared = { scheduler, links, codec, hasher: clusterHasher, nodes, index, giveUpUs };
      return kind === 'sdk' ? new SdkClient(shared) : new PlainClient({ ...shared, machines, cluster: simCluster });
    });
    const topics = [
      ...Array<undefined>(plan.watchers ?? 0),
      ...(plan.workload.deliveryRate === undefined ? [] : [followedTopic, followedTopic]),
    ];
    this.watchers = topics.map((topic, i) => {
      const shared = { scheduler, links, codec, hasher: clusterHasher, nodes, index: plan.clients.length + i };
      const failed = (why: string): void =>
        cluster.fail('watch', `the watch of watcher ${shared.index} failed: ${why}`);
      return new Watcher({ ...shared, topic, told: (told) => cluster.tellWatched(told), failed });
    });
    this.workload = new Workload({
      scheduler,
      clients: this.clients,
      options: plan.workload,
      called: (call) => options.observer?.called(call),
      returned: (call) => this.cluster.tellReturned(call),
      fail: (kind, message) => this.cluster.fail(kind, message),
    });
    this.nemesis = new Nemesis({
      cluster: this.cluster,
      workload: this.workload,
      plan,
      script: options.script,
    });
  }

  /** Runs for so many virtual seconds at most, until `reached` or a failure; says whether `reached`. */
  private within(seconds: number, reached: () => boolean): boolean {
    const { cluster, nemesis } = this;
    const { scheduler } = cluster;
    const until = scheduler.nowUs + seconds * 1_000_000;
    let done = reached();
    while (!done && cluster.failure === null) {
      if (!scheduler.step(Math.min(until, nemesis.nextAtUs))) {
        if (nemesis.nextAtUs > until) {
          // The time is over also when nothing happens at its end.
          scheduler.runUntil(until);
          break;
        }
        scheduler.runUntil(nemesis.nextAtUs);
        nemesis.act();
        if (nemesis.isCalm) break;
      }
      if (this.playing) this.play?.goOn();
      done = reached();
      if (scheduler.steps > this.eventsMax) cluster.fail('undecided', `more than ${this.eventsMax} events`);
    }
    return done && cluster.failure === null;
  }

  execute(): void {
    const { cluster, workload, nemesis, plan } = this;
    formatAll(cluster, () => {
      cluster.machines.forEach((_, index) => cluster.boot(index));
    });
    workload.start();
    if (!this.within(startSecondsMax, () => workload.ready)) return this.stuck('a healthy cluster did not start');
    for (const watcher of this.watchers) watcher.start(simTenant);
    this.viewChangesBefore = cluster.progress.counts.viewChanges;
    nemesis.start();
    this.startScenario();
    this.endure();
    if (cluster.failure !== null) return;
    if (this.endsWhenCalm) return cluster.tellEnded({ history: workload.history, replicas: [] });
    nemesis.stop();
    this.play?.stage.excuse();
    for (const { replica } of plan.broken) this.brokenNow.add(replica);
    this.brokenSinceUs = cluster.scheduler.nowUs;
    const over = (): boolean => cluster.failure !== null || this.stopped;
    this.recover();
    if (!over() && plan.finalBlackout) this.blackout();
    if (!over()) this.expectWatched();
    if (!over()) this.expectIdle();
    if (cluster.failure !== null) return;
    // A cluster that has stopped for good is judged by what clients saw until then.
    cluster.tellEnded({ history: workload.history, replicas: this.stopped ? [] : this.well });
    if (cluster.failure === null) this.expectSubstance();
  }

  /** The phase of faults: its drawn length, and longer while too little was answered or a drawn kind has not struck. */
  private endure(): void {
    const { cluster, workload, plan, nemesis } = this;
    const failed = (): boolean => cluster.failure !== null;
    const enough = (): boolean => workload.history.acknowledged >= plan.acknowledgedMin && nemesis.struckAll;
    this.within(plan.seconds, () => false);
    for (let round = 0; round < extensionsMax && !nemesis.isCalm && !failed() && !enough(); round++) {
      nemesis.extend(plan.seconds / 2);
      this.within(plan.seconds / 2, enough);
    }
    this.endScenario();
    if (!failed()) nemesis.calm();
  }

  private startScenario(): void {
    if (this.scenario === undefined) return;
    this.playing = true;
    this.play = new ScenarioRunner(this.scenario, new Stage(this.cluster, this.workload));
  }

  private endScenario(): void {
    if (this.play === null) return;
    this.within(scenarioSecondsMax, () => this.scenarioEnded);
    this.playing = false;
    this.cluster.network.intercept = null;
  }

  private get scenarioEnded(): boolean {
    return this.play === null || this.play.ended;
  }

  /** Where the protocol was left what it needs, it has to go on; where it was not, it may stop, but not lie. */
  private stuck(what: string): void {
    this.cluster.note('phase', `stuck: ${what}`);
    if (this.nemesis.atlas.exceeded) {
      this.stopped = true;
      return;
    }
    const lost = this.findLost();
    if (lost !== null)
      this.cluster.fail('nothing-lost', `op ${lost} was acknowledged and is on no disk any more; ${what}`);
    this.cluster.fail('liveness', `${what}; ${this.describe()}`);
  }

  /** A cluster that cannot go on may be right to stop: an acknowledged op that is nowhere is worse than a stop. */
  private findLost(): number | null {
    const { cluster, workload } = this;
    const disks = cluster.machines.map((machine) => machine.storage);
    const applied = Math.max(0, ...cluster.states.map((state) => state.applied));
    const ops = new Set<number>();
    for (const { end, type } of workload.history.calls) {
      if (type === 'get' || (end?.type !== 'ok' && end?.type !== 'rejected')) continue;
      if (end.op !== null && end.op > applied) ops.add(end.op);
    }
    for (const op of ops) {
      const id = cluster.progress.committedIds.get(op);
      if (id !== undefined && !isOnSomeDisk(disks, id, cluster.hasher)) return op;
    }
    return null;
  }

  /** The phase of liveness: a quorum is well again, so everything must work, end and agree. */
  private recover(): void {
    const { workload, cluster } = this;
    const { patienceSeconds } = this.plan;
    const before = workload.history.answered;
    // What only a comparison shows is seen at the ops at which states are compared.
    const isClean = (): boolean => this.well.every(({ self }) => !cluster.flips.isThere(self));
    const answered = (): boolean => workload.history.answered >= before + recoveredCallsMin;
    const enough = (): boolean => (answered() && isClean()) || workload.exhausted;
    if (!this.within(patienceSeconds, enough)) {
      const lately = cluster.scheduler.nowUs - (patienceSeconds / 2) * 1_000_000;
      // Clients that ask for nothing are not answered either, and the cluster may be well.
      if (answered() || workload.history.isWaitedFor(lately)) {
        return this.stuck('no calls are answered after the faults stopped');
      }
      // A run that was shrunk has nothing to prove: it passes once the bug is gone.
      if (this.plan.acknowledgedMin > 0) {
        return cluster.fail('hollow', 'the clients make too few calls after the faults stopped');
      }
    }
    const settledUs = cluster.scheduler.nowUs;
    this.within(settledSeconds, () => false);
    workload.running = false;
    const ended = (): boolean => this.clients.every((client) => client.inFlight === 0);
    if (!this.within(patienceSeconds, ended)) return this.stuck(`${workload.open} calls never complete`);
    this.expectAnswers(settledUs);
    for (const client of this.clients) client.stop();
    this.within(rudeSecondsMax, () => !cluster.links.isConnected(rudeClientNumber));
    // Those who held something are gone; their time is over long before the patience is.
    const allExpired = (): boolean => this.well.every(({ state }) => !awaitsTimer(state, simTenant));
    if (!this.within(patienceSeconds, allExpired)) return this.stuck('rows remain after their expiry time');
    if (!this.within(patienceSeconds, () => this.converged())) return this.stuck('the replicas do not converge');
    cluster.note('phase', 'converged');
    if (this.brokenNow.size === 0 || !this.plan.mendsBroken) return;
    this.brokenNow.clear();
    this.nemesis.mend();
    cluster.note('phase', 'mended');
    if (!this.within(patienceSeconds, () => this.converged())) this.stuck('a restored replica does not catch up');
  }

  /** Calls that were given up long after everything was well again: somebody forgot them. */
  private expectAnswers(settledUs: number): void {
    const { cluster, workload, plan } = this;
    // Where strangers crowd the session table, a call may well end with its session.
    if (this.nemesis.fired.has('session-flood')) return;
    const inTime = settledUs + patienceUs + plan.broken.length * wanderUs - plan.giveUpUs;
    for (const { type, client, key, marker, invokedUs, end } of workload.history.calls) {
      if (end === null || end.type === 'ok' || end.type === 'rejected') continue;
      if (invokedUs < inTime || end.returnedUs < settledUs) continue;
      // It ended with its session, for the sake of an older call.
      if (end.returnedUs - invokedUs < plan.giveUpUs) continue;
      const seconds = ((end.returnedUs - invokedUs) / 1_000_000).toFixed(1);
      const what = `its ${type} ${marker} of row ${key} after ${seconds} seconds: ${end.type}`;
      cluster.fail('liveness', `after the cluster recovered, client ${client} gave up ${what}`);
    }
  }

  private blackout(): void {
    const { cluster, plan } = this;
    cluster.note('phase', 'blackout');
    cluster.machines.forEach((_, index) => cluster.crash(index));
    cluster.machines.forEach((_, index) => {
      if (!this.brokenNow.has(index)) cluster.boot(index);
    });
    if (!this.within(plan.patienceSeconds, () => this.converged()))
      this.stuck('after a blackout the replicas do not converge');
  }

  /** The replicas that are well, each of them in every respect where the others are. */
  private get well(): readonly Replica<KernelState>[] {
    const members = membersOf(this.cluster.group);
    return this.cluster.states.filter(({ self }) => !this.brokenNow.has(self) && members.includes(self));
  }

  /** Members that are expected to be well; whoever else runs has not been told yet that it was removed. */
  private get expected(): number | null {
    const { cluster, brokenNow } = this;
    const members = membersOf(cluster.group);
    if (cluster.changing) return null;
    if (cluster.states.some(({ self }) => !members.includes(self) && !brokenNow.has(self))) return null;
    return members.filter((replica) => !brokenNow.has(replica)).length;
  }

  private converged(): boolean {
    const { well } = this;
    const [first] = well;
    if (first === undefined || well.length !== this.expected) return false;
    // Whoever replaces a lost machine has an op committed for it, also while what replaces it stays broken.
    if (this.cluster.lost.size > 0) return false;
    if (this.willBeFollowed(first.view) || this.willUpgrade) return false;
    const isAgreed = well.every(
      (state) =>
        state.status === 'normal' &&
        state.divergence.quarantine === null &&
        !this.cluster.flips.isThere(state.self) &&
        state.view === first.view &&
        state.head === first.head &&
        state.commit === state.head &&
        state.applied === state.commit &&
        state.machine.stateHash(state.state) === first.machine.stateHash(first.state),
    );
    // A new primary may be about to propose something of its own accord.
    return isAgreed && (this.cluster.primary?.members.queue.length ?? 0) === 0;
  }

  /** One that hears nobody and is heard is in a view that the others have yet to come to: as a machine that was just replaced. */
  private willBeFollowed(view: number): boolean {
    return this.cluster.states.some((state) => this.isDeaf(state.self) && state.view > view);
  }

  private isDeaf(replica: number): boolean {
    return (
      this.brokenNow.has(replica) && this.plan.broken.some((each) => each.replica === replica && each.how === 'deaf')
    );
  }

  /**
   * Every member has told by now that it speaks a newer version: an op that puts it in force is on its way. One that has
   * become deaf may have told just before; later nothing comes of it, since it answers no heartbeat.
   */
  private get willUpgrade(): boolean {
    const { group, states, scheduler } = this.cluster;
    const isBelieved = scheduler.nowUs - this.brokenSinceUs < wordLastsUs;
    const heard = states.filter(({ self }) => !this.brokenNow.has(self) || (isBelieved && this.isDeaf(self)));
    return membersOf(group).every((member) =>
      heard.some(({ self, versions }) => self === member && versions.range.newest > versions.inForce),
    );
  }

  /** Whoever watches hears of everything in the end, wherever it has to look for it. */
  private expectWatched(): void {
    const [first] = this.well;
    const position = first === undefined ? 0 : first.machine.position(first.state);
    const late = (): readonly Watcher[] => this.watchers.filter(({ through }) => through < position);
    if (!this.within(this.plan.patienceSeconds, () => late().length === 0)) {
      const there = membersOf(this.cluster.group).map(endpointOf);
      // While its connection was dead everybody whom it knew left the cluster: it has to be given other endpoints.
      const stuck = late().find(({ tried }) => tried.size === 0 || there.some((endpoint) => tried.has(endpoint)));
      if (stuck !== undefined)
        this.stuck(`a watcher has received changes up to position ${stuck.through} of ${position}`);
    }
    for (const watcher of this.watchers) watcher.stop();
  }

  /** A quiet cluster: few messages, and nothing moves. Lasts as long as the run has to. */
  private expectIdle(): void {
    const { cluster, plan } = this;
    const { nowUs } = cluster.scheduler;
    const { nodes } = cluster;
    const seconds = Math.max(1, plan.simulatedSecondsMin - nowUs / 1_000_000);
    const before = cluster.network.counts.sent;
    const { commit, view } = this.well[0] ?? { commit: 0, view: 0 };
    this.within(seconds, () => false);
    if (cluster.failure !== null) return;
    const sent = (cluster.network.counts.sent - before) / seconds;
    const bound = idleMessagesPerPairMax * nodes * (nodes - 1);
    if (sent > bound) cluster.fail('liveness', `an idle cluster sent ${sent} messages a second, more than ${bound}`);
    if (!this.converged()) this.stuck('an idle cluster is no longer converged');
    if (this.well.some((state) => state.commit !== commit)) this.stuck('an idle cluster commits');
    if (this.well.some((state) => state.view !== view)) this.stuck('an idle cluster changes its view');
  }

  /** A run in which nothing happened proves nothing (pitfall 44). */
  private expectSubstance(): void {
    const { cluster, workload, nemesis, plan } = this;
    const { acknowledged } = workload.history;
    const hollow = (why: string): void => cluster.fail('hollow', why);
    if (acknowledged < plan.acknowledgedMin) hollow(`only ${acknowledged} commands were acknowledged`);
    const seconds = cluster.scheduler.nowUs / 1_000_000;
    if (seconds < plan.simulatedSecondsMin) hollow(`it ran for ${seconds} virtual seconds only`);
    const silent = plan.faults.filter((kind) => !nemesis.fired.has(kind));
    if (!this.scenarioEnded) hollow(`the scripted scenario stalled at wait ${this.play?.acts ?? 0}`);
    if (silent.length > 0) hollow(`faults selected but never injected: ${silent.join(', ')}`);
  }

  private describe(): string {
    return this.cluster.machines
      .map((machine, index) => {
        const state = this.cluster.state(index);
        if (state === undefined) return `replica ${index} is ${machine.power}`;
        return `replica ${index} ${describeState(state)}`;
      })
      .join('; ');
  }

  result(seed: number): RunResult {
    const { cluster, workload, nemesis, plan } = this;
    const ends = workload.history.calls.map((call) => call.end?.type ?? 'unknown');
    for (const state of cluster.states) cluster.note('end', describeState(state));
    return {
      seed,
      ok: cluster.failure === null,
      failure: cluster.failure,
      traceHash: cluster.trace.hash(),
      stats: {
        nodes: plan.nodes,
        calls: workload.history.calls.length,
        acknowledged: workload.history.acknowledged,
        reads: workload.history.reads,
        unknown: ends.filter((type) => type === 'unknown').length,
        notApplied: ends.filter((type) => type === 'not-applied').length,
        commits: cluster.progress.counts.commits,
        viewChanges: plan.nodes === 1 ? 0 : cluster.progress.counts.viewChanges - this.viewChangesBefore,
        restartsDuringViewChange: plan.nodes === 1 ? 0 : cluster.progress.counts.restartsDuringViewChange,
        crashes: cluster.progress.counts.crashes,
        faults: Object.fromEntries([...nemesis.fired].sort(([a], [b]) => (a < b ? -1 : 1))),
        marks: [...cluster.marks].sort(),
        messages: cluster.network.counts.sent,
        events: cluster.scheduler.steps,
        simulatedSeconds: cluster.scheduler.nowUs / 1_000_000,
        exceeded: !nemesis.atlas.exceeded ? 'no' : this.stopped ? 'stopped' : 'went-on',
      },
      stateHashes: cluster.states.map((state) => state.machine.stateHash(state.state)),
      plan,
      script: nemesis.executed,
      trace: cluster.trace.lines(),
    };
  }
}

const describeState = (state: Replica<KernelState>): string =>
  `${state.status} ${formatView(state.view)} ${formatView(state.logView, 'log view')} head ${state.head} commit ${state.commit} applied ${state.applied} state ${state.machine.stateHash(state.state).slice(0, 8)}`;

/** Runs one seed: `runSeed`, or a variant with a broken component. */
export type Execute = (seed: number, options: RunOptions) => RunResult;

/** Runs one seed from an empty cluster to a verdict. The same seed and options produce the same trace hash. */
export function runSeed(seed: number, options: RunOptions = {}, hasher?: Hasher): RunResult {
  const run = new Run(seed, options, hasher);
  try {
    run.execute();
  } catch (error) {
    // An assertion of the simulator, or of code it calls outside any replica.
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    run.cluster.fail('fatal', text);
  }
  return run.result(seed);
}
