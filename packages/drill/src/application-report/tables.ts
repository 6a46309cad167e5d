// Builds the tables that describe an application's drill. The terminal report and the HTML page share them, so that
// they agree.
import type { ChannelCheck, ChannelTotals, Commit, UserCall } from '../application/record.ts';
import type { TimerRun } from '../application/stage.ts';
import { type ApplicationReport, type InvariantReport, unfinished, violationsOf } from './summary.ts';
import type { Marks } from './trace.ts';
import { milliseconds, seconds, whole } from './units.ts';

export interface FaultSpan {
  readonly kind: string;
  readonly replicas: readonly number[];
  readonly startedAt: number;
  readonly disturbedAt?: number;
  readonly endedAt: number;
}

export interface Table {
  readonly title: string;
  readonly columns: readonly { readonly title: string; readonly isNumber?: boolean }[];
  readonly rows: readonly { readonly cells: readonly string[]; readonly isBad: boolean }[];
}

/** A call, a timer's run, a commit, a forced repeat or a fault before a violation. */
export interface Step {
  readonly time: string;
  readonly actor: string;
  readonly what: string;
  readonly outcome: string;
  readonly notes: string;
  readonly mark: 'violation' | 'suspect' | 'related' | 'none';
}

export interface Explanation {
  readonly title: string;
  readonly message: string;
  readonly when: string;
  readonly steps: readonly Step[];
}

export const counted = (count: number, noun: string): string => `${whole(count)} ${noun}${count === 1 ? '' : 's'}`;

const columnsOf = (first: string, numbers: readonly string[], last: string): Table['columns'] => [
  { title: first },
  ...numbers.map((title) => ({ title, isNumber: true })),
  { title: last },
];
const listed = (...parts: readonly (string | false)[]): string => parts.filter(Boolean).join(' · ');
const countsOf = (counts: Readonly<Record<string, number>>): string[] =>
  Object.entries(counts)
    .filter(([, count]) => count > 0)
    .sort(([, a], [, b]) => b - a)
    .map(([name, count]) => `${name} ×${whole(count)}`);

function invariantResult({ violation, checks, isFinal }: InvariantReport): string {
  if (violation !== null) return isFinal ? 'FAILED at the end' : `FAILED at position ${violation.position}`;
  if (checks === 0) return 'not checked';
  return isFinal ? 'held at the end' : 'held';
}

function channelResult({ violations, unchecked }: ChannelTotals): string {
  const resultOf = (check: ChannelCheck): string => {
    if (violations[check] > 0) return `${check} FAILED ×${whole(violations[check])}`;
    return `${check} ${unchecked.includes(check) ? 'not fully checked' : 'held'}`;
  };
  return listed(resultOf('order'), resultOf('completeness'), resultOf('removal'));
}

/** The tables that have rows. */
export function tablesOf({ invariants, calls, live, channels, work }: ApplicationReport): Table[] {
  const tables: Table[] = [
    {
      title: 'Invariants',
      columns: columnsOf('Invariant', ['Checks'], 'Result'),
      rows: invariants.map((each) => ({
        cells: [each.name, whole(each.checks), invariantResult(each)],
        isBad: each.violation !== null,
      })),
    },
    {
      title: 'Functions and routes',
      columns: columnsOf('Function or route', ['Calls', 'Refused', 'Failed', 'Longest wait'], 'Errors'),
      rows: calls.map((each) => ({
        cells: [
          each.name,
          ...[each.calls, each.outcomes.refused, each.failed].map(whole),
          milliseconds(each.longestWaitMs),
          listed(
            ...countsOf(each.failures),
            ...countsOf(each.refusals),
            each.firstFailure !== null && `first failure: ${each.firstFailure.result}`,
          ),
        ],
        isBad: false,
      })),
    },
    {
      title: 'Live queries',
      columns: columnsOf('Live query', ['Followers', 'Results', 'Stood still'], 'Result'),
      rows: live.map(({ name, followers, results, stoodStillMs, wentBack, stale, wasCompared }) => ({
        cells: [
          name,
          ...[followers, results].map(whole),
          stoodStillMs === 0 ? 'not seen' : milliseconds(stoodStillMs),
          listed(...countsOf({ 'WENT BACK': wentBack, 'ENDED STALE': stale })) ||
            `never went back, ${wasCompared ? 'ended current' : 'end not compared'}`,
        ],
        isBad: wentBack + stale > 0,
      })),
    },
    {
      title: 'Channels',
      columns: columnsOf('Channel', ['Subscriptions', 'Messages', 'Removals'], 'Result'),
      rows: channels.map((each) => ({
        cells: [each.name, ...[each.subscriptions, each.messages, each.removals].map(whole), channelResult(each)],
        isBad: violationsOf(each) > 0,
      })),
    },
    {
      title: 'Timers and started actions',
      columns: columnsOf('Timer or action', ['Finished', 'Forced repeats'], 'Not finished'),
      rows: work.map((each) => ({
        cells: [
          `${each.kind} ${each.name}`,
          `${each.isLowerBound ? 'at least ' : ''}${whole(each.finished)}`,
          whole(each.repeats),
          listed(
            ...countsOf({
              FAILED: each.failed,
              STUCK: each.stuck,
              LOST: each.lost,
              cancelled: each.cancelled,
              'due later': each.later,
            }),
          ),
        ],
        isBad: unfinished(each) > 0,
      })),
    },
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

export const describeRun = ({ file, users, seed, release }: ApplicationReport): string =>
  listed(file, counted(users, 'user'), `seed ${seed}`, `release ${release}`);

/** The most faults and failovers that are shown before a violation. A long drill may have many. */
const eventsShownMax = 4;
/**
 * How much later than it happened a failover may be recorded. The drill polls for views, so a new primary may answer
 * calls before it is seen.
 */
const sightingDelayMs = 250;

interface ClusterEvent {
  readonly at: number;
  readonly actor: string;
  readonly what: string;
}

/** The faults and failovers until a time, in order. */
function eventsUntil(
  until: number,
  { failovers, startedAt: origin }: ApplicationReport,
  faults: readonly FaultSpan[],
): ClusterEvent[] {
  const ofFaults = faults.map(({ kind, replicas, startedAt, endedAt }, index) => ({
    at: startedAt,
    actor: `fault ${index + 1}`,
    what: `${kind}${replicas.length === 0 ? '' : ` on node ${replicas.join(', ')}`}, until ${seconds(endedAt - origin)}`,
  }));
  const ofFailovers = failovers.map(({ at, primary }) => ({
    at,
    actor: 'failover',
    what: `node ${primary} is the primary, and runs mutations with its own module variables`,
  }));
  return [
    ...ofFaults.filter(({ at }) => at <= until),
    ...ofFailovers.filter(({ at }) => at <= until + sightingDelayMs),
  ].sort((a, b) => a.at - b.at);
}

const outcomeOf = ({ outcome, code, result }: UserCall): string =>
  [outcome.replace('-', ' '), code, result === code ? '' : result].filter(Boolean).join(' ');

type Traced = NonNullable<InvariantReport['violation']>;

const markOf = ({ isAtViolation, isSuspect, isRelated }: Marks): Step['mark'] =>
  isAtViolation ? 'violation' : isSuspect ? 'suspect' : isRelated ? 'related' : 'none';

type TimedStep = Omit<Step, 'time'> & { readonly at: number };

function timerStep(run: TimerRun & Marks): TimedStep {
  const { at, timer, count, after, position, error } = run;
  const ended = error === null ? 'ok' : `failed ${error}`;
  const several = count === 0 ? 'was due, and was cancelled or set again' : `${whole(count)} runs, the last ${ended}`;
  return {
    at,
    actor: 'timer',
    what: timer,
    outcome: count === 1 ? ended : several,
    notes: count === 1 ? `position ${position}` : `positions ${after + 1} to ${position}`,
    mark: markOf(run),
  };
}

const commitCauses: Readonly<Record<Commit['cause'], string>> = {
  call: 'made by a route, an action or a call that got no answer',
  timer: 'made by a timer',
  expiry: 'made by the expiry of rows',
};

/** The commit that broke the invariant, unless a user's call stands for it. */
function commitSteps({ commit, position, calls }: Traced): TimedStep[] {
  if (commit === undefined || calls.some(({ isAtViolation }) => isAtViolation)) return [];
  const { at, changes: what, cause } = commit;
  return [
    { at, actor: 'commit', what, outcome: commitCauses[cause], notes: `position ${position}`, mark: 'violation' },
  ];
}

function stepsOf(violation: Traced, events: readonly ClusterEvent[], origin: number): Step[] {
  const { calls, timerRuns, repeats, failedBy } = violation;
  const ofCalls = calls.map((call, index) => ({
    at: call.startedAt,
    actor: `#${index + 1} user ${call.user}`,
    what: `${call.name} ${call.input}`.trim(),
    outcome: outcomeOf(call),
    notes: listed(
      (call.position ?? 0) > 0 && `position ${call.position}`,
      milliseconds(call.endedAt - call.startedAt),
      call.overlaps.length > 0 && `overlaps ${call.overlaps.map((other) => `#${other + 1}`).join(' ')}`,
    ),
    mark: markOf(call),
  }));
  const ofRepeats = repeats.map(({ at, name, input, attempt, before, isRelated }) => ({
    at,
    actor: 'repeat',
    what: `${name} ${input}`,
    outcome: `attempt ${attempt} was ended before ${before === null ? 'its success was recorded' : `it called ${before}`}`,
    notes: '',
    mark: isRelated ? ('related' as const) : ('none' as const),
  }));
  // Prefer the events up to the last call. Later ones are the least likely to explain the violation.
  const lastAt = calls.at(-1)?.endedAt ?? failedBy;
  const end = Math.max(eventsShownMax, events.findLastIndex(({ at }) => at <= lastAt + sightingDelayMs) + 1);
  const ofEvents = events
    .slice(end - eventsShownMax, end)
    .map((event) => ({ ...event, outcome: '', notes: '', mark: 'none' as const }));
  return [...ofCalls, ...timerRuns.map(timerStep), ...commitSteps(violation), ...ofRepeats, ...ofEvents]
    .sort((a, b) => a.at - b.at)
    .map(({ at, ...step }) => ({ time: at < origin ? 'start' : seconds(at - origin), ...step }));
}

function whenOf(
  { isFinal, heldAt }: InvariantReport,
  { position, failedBy }: Traced,
  last: ClusterEvent | undefined,
): string {
  if (isFinal) return `It is checked only at the end, and failed at position ${position}.`;
  const event = last?.actor === 'failover' ? 'a failover' : `${last?.actor} began`;
  const relation =
    last === undefined ? 'before any recorded fault' : `${seconds(Math.max(0, failedBy - last.at))} after ${event}`;
  const held = heldAt === null ? 'was never seen to hold' : `held at position ${heldAt}`;
  return `It ${held}, and was first seen to fail at position ${position}, ${relation}.`;
}

/** Returns an explanation for each invariant that failed, starting with the earliest failure. */
export const explanationsOf = (application: ApplicationReport, faults: readonly FaultSpan[]): Explanation[] =>
  application.invariants.flatMap((invariant) => {
    const { name, place, violation } = invariant;
    if (violation === null) return [];
    const spans = faults.map((fault) => ({ ...fault, startedAt: fault.disturbedAt ?? fault.startedAt }));
    const events = eventsUntil(violation.failedBy, application, spans);
    return {
      title: `"${name}" failed (${place})`,
      message: violation.message,
      when: whenOf(invariant, violation, events.findLast(({ actor }) => actor !== 'failover') ?? events.at(-1)),
      steps: stepsOf(violation, events, application.startedAt),
    };
  });

export const markSigns = { violation: '>', suspect: '?', related: '*', none: ' ' } as const;
export const stepsCaption = 'What came before (> has that position, ? may have it, * has matching values):';
