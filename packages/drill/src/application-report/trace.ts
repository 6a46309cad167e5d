// Chooses, from the thousands of calls before a violation, the few that are likely to explain it.
import { mayWrite } from '../application/recent-calls.ts';
import type { Commit, InvariantRecord, UserCall, Violation } from '../application/record.ts';
import type { ForcedRepeat, TimerRun, WorkRecord } from '../application/stage.ts';

/** Why a trace has a call or a timer's run. */
export interface Marks {
  /** Whether it has the position at which the invariant was first seen to fail. */
  readonly isAtViolation: boolean;
  /** Whether it may have made the commit at that position, although that is not known. */
  readonly isSuspect: boolean;
  /**
   * Whether it shares uncommon values, such as an id, with the invariant's message or with the call at the violation.
   */
  readonly isRelated: boolean;
}

export interface TracedCall extends UserCall, Marks {
  /** The other calls of the trace that were in flight with it, by their index. */
  readonly overlaps: readonly number[];
}

export interface Trace {
  /** The failing state existed by this time, which may be well before the drill saw it. */
  readonly failedBy: number;
  /** In the order of their starts. */
  readonly calls: readonly TracedCall[];
  readonly timerRuns: readonly (TimerRun & Marks)[];
  readonly repeats: readonly (ForcedRepeat & { readonly isRelated: boolean })[];
}

/** The most related calls, and the most latest calls, in a trace. These limits keep it within one screen. */
const relatedMax = 6;
const latestMax = 3;
/**
 * A match must score at least this fraction of the best score. Weaker matches usually just share a small number by
 * chance.
 */
const scoreShareMin = 0.7;
/** How late the estimate of a commit's time may be. The users' steps leave a cluster idle for up to 100 ms. */
const commitSlackMs = 250;

/**
 * The words and numbers of a text, without the keys of JSON. A value also counts with its key, which is a better match.
 */
function valuesOf(text: string): Set<string> {
  const pairs = text.match(/"\w+":(?:"[^"]*"|[\w.-]+)/g) ?? [];
  const words = text.replace(/"\w+":/g, ' ').match(/[\p{L}\p{N}]+(?:[-_.@][\p{L}\p{N}]+)*/gu) ?? [];
  return new Set([...pairs, ...words]);
}

/**
 * The values to look for, from a message's first finding. If the finding has an id, its other numbers are usually
 * counts, so they match only together with their JSON keys.
 */
function cluesOf(message: string): Set<string> {
  const [first = ''] = message.split(/(?<=[}\]]); /);
  const ids = Array.from(first.matchAll(/(?:"id|Id|_id)":(\d*)/g), ([, number]) => number);
  const isCount = (value: string): boolean => ids.length > 0 && /^\d+$/.test(value) && !ids.includes(value);
  return new Set([...valuesOf(first)].filter((value) => !isCount(value)));
}

/**
 * The items that share the most values with `clue`. The fewer items have a value, the more it counts. If more than
 * `relatedMax` items match, only the earliest and the latest are kept.
 */
function relatedTo<T>(clue: string, items: readonly T[], textOf: (item: T) => string): T[] {
  const wanted = cluesOf(clue);
  const shared = items.map((item) => ({
    item,
    values: [...valuesOf(textOf(item))].filter((each) => wanted.has(each)),
  }));
  const counts = new Map<string, number>();
  for (const value of shared.flatMap(({ values }) => values)) counts.set(value, (counts.get(value) ?? 0) + 1);
  const weightOf = (value: string): number => Math.log((items.length + 1) / (counts.get(value) ?? 1));
  const scored = shared
    .filter(({ values }) => values.length > 0)
    .map(({ item, values }) => ({ item, score: values.reduce((sum, value) => sum + weightOf(value), 0) }));
  const scoreMin = scored.reduce((best, { score }) => Math.max(best, score), 0) * scoreShareMin;
  const best = scored.filter(({ score }) => score >= scoreMin).map(({ item }) => item);
  return best.filter((_, index) => index < relatedMax / 2 || index >= best.length - relatedMax / 2);
}

/**
 * The text by which a call is matched with a message. A read's result is left out, because it may list every row and
 * would match any message.
 */
const textOf = (call: UserCall): string => (mayWrite(call) ? `${call.input} ${call.result}` : call.input);

const overlap = (a: UserCall, b: UserCall): boolean => a !== b && a.startedAt < b.endedAt && b.startedAt < a.endedAt;

/**
 * The calls that may have made a commit whose position none of them has. A route and an unanswered call have no position,
 * and an action has that of its last call.
 */
function suspectsOf(commit: Commit, position: number, calls: readonly UserCall[]): UserCall[] {
  const inFlight = calls.filter(
    (call) =>
      mayWrite(call) &&
      (call.position ?? Infinity) > position &&
      call.startedAt <= commit.at &&
      call.endedAt >= commit.at - commitSlackMs,
  );
  const unplaced = inFlight.filter((call) => call.position === undefined);
  const matching = [unplaced, inFlight].map((some) => relatedTo(commit.changes, some, textOf));
  return matching.find((some) => some.length > 0) ?? unplaced.slice(-relatedMax);
}

/** The timers' runs that made the commit at the violation or may have, the related ones, and the latest. */
function timerRunsOf(
  { position, message, commit }: Violation,
  isFinal: boolean,
  all: readonly TimerRun[],
): (TimerRun & Marks)[] {
  const before = all.filter((run) => (run.count === 1 ? run.position <= position : run.after < position));
  const reached = isFinal || commit?.cause === 'call' ? [] : before.filter((run) => run.position >= position);
  const exact = reached.filter((run) => run.position === position && run.count > 0);
  // The row of a timer that ran several times between two readings has only the last position.
  const isOnlyCause = commit?.cause === 'timer' && reached.length === 1 && reached[0]?.count !== 0;
  const atViolation = isOnlyCause ? reached : exact;
  const suspects = commit?.cause === 'timer' ? reached.filter((run) => !atViolation.includes(run)) : [];
  const named = (runs: readonly TimerRun[]): TimerRun[] => relatedTo(message, runs, ({ timer }) => timer);
  // One command may run thousands of timers.
  const few = (runs: readonly TimerRun[]): TimerRun[] => [...new Set([...named(runs), ...runs])].slice(0, relatedMax);
  const related = named(before);
  const latest = isFinal ? [] : before.toSorted((a, b) => a.position - b.position).slice(-latestMax);
  return [...new Set([...few(atViolation), ...few(suspects), ...related, ...latest])]
    .map((run) => ({
      ...run,
      at: atViolation.includes(run) ? (commit?.at ?? run.at) : run.at,
      isAtViolation: atViolation.includes(run),
      isSuspect: suspects.includes(run),
      isRelated: related.includes(run),
    }))
    .sort((a, b) => a.at - b.at);
}

export function traceOf(
  violation: Violation,
  { callsBefore, isFinal }: InvariantRecord,
  { repeats: allRepeats, timerRuns }: Pick<WorkRecord, 'repeats' | 'timerRuns'>,
): Trace {
  const { position, at, message, commit } = violation;
  // Ignore the position of a final invariant's violation. Such an invariant is checked only once, so the position says
  // nothing about the cause.
  const reached = isFinal ? [] : callsBefore.filter((call) => (call.position ?? -1) >= position);
  const failedBy = reached.reduce((first, { endedAt }) => Math.min(first, endedAt), at);
  const before = callsBefore.filter(({ startedAt }) => startedAt <= failedBy);
  // An action may reject after it has written, and may end with a read at the position of another's commit.
  const mayBeAtFault = ({ outcome }: UserCall): boolean => (commit ? commit.cause === 'call' : outcome === 'ok');
  const atViolation = reached.filter((call) => call.position === position && mayBeAtFault(call)).slice(0, latestMax);
  const suspects = commit?.cause === 'call' && atViolation.length === 0 ? suspectsOf(commit, position, before) : [];
  const races = before.filter((call) =>
    atViolation.some((other) => other.input === call.input && overlap(other, call)),
  );
  const related = new Set([...relatedTo(message, before, textOf), ...races.slice(-relatedMax)]);
  // For each call at the violation and each racing call, also show the same user's previous call. It is often the check
  // that the write relied on.
  const checks = [...atViolation, ...races.slice(-latestMax)].flatMap(
    ({ user, startedAt }) => before.findLast((call) => call.user === user && call.endedAt <= startedAt) ?? [],
  );
  const writes = before.filter((call) => mayWrite(call) && (call.position ?? 0) <= position);
  const latest = isFinal && related.size > 0 ? [] : writes.slice(related.size > 0 ? -latestMax : -relatedMax);
  const calls = [...new Set([...atViolation, ...suspects, ...related, ...checks, ...latest])].sort(
    (a, b) => a.startedAt - b.startedAt,
  );

  const earlier = allRepeats.filter((repeat) => repeat.at <= failedBy);
  const relatedRepeats = relatedTo(message, earlier, ({ input, runId }) => `${input} ${runId}`);
  // Show unrelated repeats only if no related repeat or call at the violation was found. They would distract from a
  // known cause.
  const repeats = relatedRepeats.length + atViolation.length > 0 ? relatedRepeats : earlier.slice(-latestMax);
  return {
    failedBy,
    calls: calls.map((call) => ({
      ...call,
      isAtViolation: atViolation.includes(call),
      isSuspect: suspects.includes(call),
      isRelated: related.has(call),
      overlaps: calls.flatMap((other, index) => (overlap(call, other) ? index : [])),
    })),
    timerRuns: timerRunsOf(violation, isFinal, timerRuns),
    repeats: repeats.sort((a, b) => a.at - b.at).map((repeat) => ({ ...repeat, isRelated: relatedRepeats.length > 0 })),
  };
}
