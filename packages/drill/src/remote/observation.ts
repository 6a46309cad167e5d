import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '@kimberlite/base/internal';
import { pollUntil, waitFor } from '@kimberlite/tooling';
import type { Injected, Stage } from '../faults.ts';
import { longestGap, type Span } from '../load.ts';
import { isHealthy, type NodeWatch, stateOf } from '../page/node-watch.ts';
import type { Recorder } from '../page/recorder.ts';
import { withFaults, withProblems } from '../report.ts';
import type { DrillReport, Fault } from '../scenario.ts';
import { describeState, describeView, disturbancesIn, episodesOf, stallMsMin, summarise } from './disturbances.ts';
import { runShellCommand } from './shell-command.ts';

export interface ObserveOptions {
  /** A shell command that causes the fault in each round. If absent, the operator causes faults. */
  readonly command?: string;
  /** A shell command that undoes the fault. It also runs if `command` fails or the drill is aborted. */
  readonly repairCommand?: string;
  /**
   * How long to observe, in milliseconds. With `command`, the time from its end to the repair.
   * @default 10000 with `command`, otherwise one hour
   */
  readonly durationMs?: number;
  /** Ends an observation without `command`, with a verdict. */
  readonly finish?: AbortSignal;
  /**
   * The load stops after this many calls, because the checks keep every call in memory.
   * @default 1000000
   */
  readonly callsMax?: number;
  readonly onProgress?: (line: string) => void;
}

export const observedCallsMax = 1_000_000;
export const observeMsMax = 3_600_000;
export const holdMsDefault = 10_000;
/** Time for every node to be healthy again after the repair. */
const recoverMsMax = 300_000;
/** Time for writes to resume once the operator has ended the observation. */
const resumeMsMax = 30_000;
/** A view change or an unreachable node is seen up to this long after the gap that it caused began. */
const sightingDelayMs = 1_000;
const tickMs = 50;

const noEvidence = `no view change, no node that was unhealthy or restarted, and no write gap of ${stallMsMin} ms`;

/**
 * The scenario `observe`: the fault comes from the operator or a command, and the drill infers it from what it sees.
 */
export class Observation {
  readonly name = 'observe';
  private readonly options: ObserveOptions;
  private readonly recorder: Recorder;
  /** The time span of each round. It includes a round that failed, which the report of `drillCluster` omits. */
  private readonly windows: Span[] = [];
  private readonly problems: string[] = [];
  private readonly announced = { changes: 0, views: 0 };
  private attached: { readonly stage: Stage; readonly watch: NodeWatch } | null = null;
  private round: Promise<unknown> = Promise.resolve();

  constructor(options: ObserveOptions, recorder: Recorder) {
    this.options = options;
    this.recorder = recorder;
  }

  readonly inject = (stage: Stage): Promise<Injected> => {
    const round = this.runRound(stage);
    this.round = round.catch(() => undefined);
    return round;
  };

  /** Waits for the current round, which runs its repair command even after an abort. */
  async idle(): Promise<void> {
    await this.round;
  }

  /** Replaces the report's faults by those that were observed. */
  revise(report: DrillReport): DrillReport {
    const faults = this.windows.flatMap((window) => this.faultsIn(window));
    const isVacuous = faults.length + report.problems.length + this.problems.length === 0;
    const problems = [...this.problems, ...(isVacuous ? [`no fault was observed: ${noEvidence}`] : [])];
    return withProblems(withFaults(report, faults), problems);
  }

  private async runRound(stage: Stage): Promise<Injected> {
    const { command } = this.options;
    const watch = this.recorder.watchNodes(stage);
    this.attached = { stage, watch };
    await this.healthy(stage, 'before the fault');
    // Lets the watch record the healthy states.
    await sleep(2 * tickMs);
    Object.assign(this.announced, { changes: watch.changes.length, views: watch.views.length });
    const window = { from: performance.now(), to: Number.POSITIVE_INFINITY };
    const ticker = setInterval(() => this.tick(stage, watch), tickMs);
    try {
      await (command === undefined ? this.followOperator(stage) : this.runCommands(stage, command));
    } finally {
      clearInterval(ticker);
      window.to = Math.min(performance.now(), stage.load.spans.at(-1)?.to ?? window.to);
      this.windows.push(window);
    }
    const { replicas, evidence } = summarise(this.disturbances(window));
    if (command !== undefined && evidence === '') throw new Error(`the command had no visible effect: ${noEvidence}`);
    return { kind: this.kind, replicas, at: window.from, repair: async () => {}, evidence: async () => evidence };
  }

  private async followOperator(stage: Stage): Promise<void> {
    const { durationMs = observeMsMax, finish } = this.options;
    this.say('the load is running; cause the fault now');
    await hold(durationMs, stage, () => finish?.aborted === true || this.isFull(stage));
    this.say(`${this.isFull(stage) ? `the limit of ${this.callsMax} calls is reached; ` : ''}checking the results`);
    const { writes } = stage.load.counts;
    const resumed = async () => stage.load.counts.writes > writes || undefined;
    await waitFor('writes to resume after the observation', resumed, { ...stage, timeoutMs: resumeMsMax });
  }

  private async runCommands(stage: Stage, command: string): Promise<void> {
    const { repairCommand, durationMs = holdMsDefault } = this.options;
    const variables = {
      KIMBERLITE_DRILL_ROUND: String(this.windows.length + 1),
      KIMBERLITE_DRILL_PRIMARY: String(await stage.cluster.primary()),
    };
    try {
      this.say(`running the command, round ${variables.KIMBERLITE_DRILL_ROUND}`);
      await runShellCommand(command, { name: 'the command', variables, signal: stage.signal });
      await hold(durationMs, stage, () => this.isFull(stage));
    } finally {
      if (repairCommand !== undefined) await this.repair(repairCommand, variables);
    }
    // Stop if the repair failed, because another round would add a second fault to the first.
    if (this.problems.length > 0) throw new Error('the cluster may still have the fault; check `kimberlite status`');
    if (!this.isFull(stage)) await this.healthy(stage, 'after the fault');
    if (this.isFull(stage)) {
      throw new Error(
        `the load stopped at the limit of ${this.callsMax} calls; lower the rate or the number of rounds`,
      );
    }
  }

  private async repair(command: string, variables: Readonly<Record<string, string>>): Promise<void> {
    this.say('running the repair command');
    try {
      await runShellCommand(command, { name: 'the repair command', variables });
    } catch (error) {
      const problem = errorMessage(error);
      // Print the problem now too, because an aborted drill has no report.
      this.say(problem);
      this.problems.push(problem);
    }
  }

  private async healthy(stage: Stage, when: string): Promise<void> {
    const all = async () => {
      const rows = await stage.cluster.statuses();
      return rows.every((row) => row !== undefined && isHealthy(stateOf(row))) || undefined;
    };
    if (await all()) return;
    this.say(`waiting for every node to be healthy ${when}`);
    await waitFor(`every node to be healthy ${when}`, all, { ...stage, timeoutMs: recoverMsMax, everyMs: 250 });
  }

  /** Reports new sightings, and keeps the history within its limit while a command runs. */
  private tick(stage: Stage, { changes, views }: NodeWatch): void {
    for (const { replica, state } of changes.slice(this.announced.changes)) {
      if (state !== 'view-change') this.say(describeState(replica, state));
    }
    for (const view of views.slice(this.announced.views)) this.say(describeView(view));
    Object.assign(this.announced, { changes: changes.length, views: views.length });
    if (this.options.command !== undefined && this.isFull(stage)) void stage.load.stop();
  }

  private faultsIn(window: Span): Fault[] {
    const writtenAt = this.attached?.stage.load.writtenAt ?? [];
    const disturbances = this.disturbances(window);
    const isCommanded = this.options.command !== undefined;
    const episodes = isCommanded && disturbances.length > 0 ? [{ ...window, disturbances }] : episodesOf(disturbances);
    return episodes.map(({ from, to, disturbances: own }) => ({
      kind: this.kind,
      ...summarise(own),
      startedAt: from,
      endedAt: to,
      writeGapMs: longestGap(writtenAt, Math.max(window.from, from - sightingDelayMs), to),
    }));
  }

  private disturbances(window: Span) {
    if (this.attached === null) return [];
    const { stage, watch } = this.attached;
    return disturbancesIn(window, { changes: watch.changes, views: watch.views, writtenAt: stage.load.writtenAt });
  }

  private get kind(): string {
    return this.options.command === undefined ? 'observed' : 'command';
  }

  private get callsMax(): number {
    return this.options.callsMax ?? observedCallsMax;
  }

  private isFull({ load }: Stage): boolean {
    return load.history.length >= this.callsMax;
  }

  private say(text: string): void {
    this.options.onProgress?.(`${this.name}: ${text}`);
  }
}

async function hold(durationMs: number, { signal }: Stage, isOver: () => boolean): Promise<void> {
  await pollUntil(isOver, Boolean, { timeoutMs: durationMs, everyMs: tickMs, signal });
}
