import { formatView } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';
import type { Failure } from '../checkers/checker.ts';
import type { FaultAction } from '../nemesis/action.ts';
import type { RunPlan } from '../plan.ts';
import type { Harness } from './harness.ts';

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
  /** If tenants move: how often each step of a move, and each mishap of a mover, occurred. */
  readonly moves?: Readonly<Record<string, number>>;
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

export const describeState = (state: Replica<KernelState>): string =>
  `${state.status} ${formatView(state.view)} ${formatView(state.logView, 'log view')} head ${state.head} commit ${state.commit} applied ${state.applied} state ${state.machine.stateHash(state.state).slice(0, 8)}`;

/** Adds the final replica states to the trace and collects the result. */
export function resultOf(seed: number, harness: Harness): RunResult {
  const { cluster, workload, nemesis, plan } = harness;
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
      viewChanges: plan.nodes === 1 ? 0 : cluster.progress.counts.viewChanges - harness.viewChangesBefore,
      restartsDuringViewChange: plan.nodes === 1 ? 0 : cluster.progress.counts.restartsDuringViewChange,
      crashes: cluster.progress.counts.crashes,
      faults: Object.fromEntries([...nemesis.fired].sort(([a], [b]) => (a < b ? -1 : 1))),
      marks: [...cluster.marks].sort(),
      messages: cluster.network.counts.sent,
      events: cluster.scheduler.steps,
      simulatedSeconds: cluster.scheduler.nowUs / 1_000_000,
      exceeded: !nemesis.budget.exceeded ? 'no' : harness.stopped ? 'stopped' : 'went-on',
      ...(harness.fleet && { moves: harness.fleet.counts }),
    },
    stateHashes: cluster.states.map((state) => state.machine.stateHash(state.state)),
    plan,
    script: nemesis.executed,
    trace: cluster.trace.lines(),
  };
}
