import { assert } from '@kimberlite/base';
import type { Failure, FailureKind } from '../checkers/checker.ts';
import type { FaultAction } from '../nemesis/action.ts';
import type { RunOptions } from '../options.ts';
import type { RunPlan } from '../plan.ts';
import type { RunResult } from '../run.ts';

/** Everything that determines a run: with the same code, it replays event for event. */
export interface Candidate {
  /** Decides what the plan and script leave open: latencies, the clients' choices and what a crash leaves on a disk. */
  readonly seed: number;
  readonly plan: RunPlan;
  readonly script: readonly FaultAction[];
  readonly endsWhenCalm: boolean;
}

/** How much there is to read in a failing run. */
export interface Size {
  /** Events up to the failure. */
  readonly events: number;
  /** Fault actions. */
  readonly actions: number;
  readonly clients: number;
  readonly nodes: number;
}

export const optionsOf = ({ plan, script, endsWhenCalm }: Candidate): RunOptions => ({ plan, script, endsWhenCalm });

/** The candidate that reproduces a randomly generated run. */
export const pinned = (result: RunResult): Candidate => ({
  seed: result.seed,
  plan: result.plan,
  script: result.script,
  endsWhenCalm: false,
});

const actionsIn = (script: readonly FaultAction[]): number => script.filter(({ kind }) => kind !== 'calm').length;

export const sizeOf = (result: RunResult): Size => ({
  events: result.stats.events,
  actions: actionsIn(result.script),
  clients: result.plan.clients.length,
  nodes: result.plan.nodes,
});

// What each fault, client and node adds to a run's size, measured in events. The shrinker thus accepts a slightly
// longer run if it has one of them fewer.
const eventsPerAction = 30;
const eventsPerClient = 30;
const eventsPerNode = 60;

const overhead = (actions: number, clients: number, nodes: number): number =>
  eventsPerAction * actions + eventsPerClient * clients + eventsPerNode * nodes;

export const weightOf = ({ events, actions, clients, nodes }: Size): number =>
  events + overhead(actions, clients, nodes);

/** The most events that the candidate may take and still weigh less than `weight`. Below 1 if it cannot. */
export const eventsBelow = (weight: number, { plan, script }: Candidate): number =>
  weight - 1 - overhead(actionsIn(script), plan.clients.length, plan.nodes);

/**
 * Failures found in the clients' history after the last event. They hold whether or not the replicas converge first.
 */
const historyFailureKinds: ReadonlySet<FailureKind> = new Set(['linearizability', 'issue-order', 'honest-outcomes']);
export const isHistoryFailure = ({ kind }: Failure): boolean => historyFailureKinds.has(kind);

/** Replica failures are distinguished by the first line of their stack trace, ignoring numbers and ids. */
function fingerprint({ kind, message }: Failure): string {
  if (kind !== 'fatal' && kind !== 'replica') return kind;
  const [first = ''] = message.split('\n');
  return `${kind} ${first.replaceAll(/[0-9a-f]{8,}|\d+/g, '#')}`;
}

/**
 * Whether two failures have the same `fingerprint`. The shrinker requires this, because a smaller run that fails in
 * another way does not explain the original failure.
 */
export const isSameFailure = (a: Failure, b: Failure | null): boolean =>
  b !== null && fingerprint(a) === fingerprint(b);

export function failureOf(result: RunResult): Failure {
  assert(result.failure !== null, 'only a run that failed is shrunk');
  return result.failure;
}
