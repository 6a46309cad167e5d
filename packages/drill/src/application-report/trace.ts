// Chooses, from the thousands of calls before a violation, the few that are likely to explain it.
import type { InvariantRecord, UserCall, Violation } from '../application/record.ts';
import type { ForcedRepeat } from '../application/stage.ts';

export interface TracedCall extends UserCall {
  /** Whether the call has the position at which the invariant was first seen to fail. */
  readonly isAtViolation: boolean;
  /**
   * Whether the call shares uncommon values, such as an id, with the invariant's message or with the call at the
   * violation.
   */
  readonly isRelated: boolean;
  /** The other calls of the trace that were in flight with it, by their index. */
  readonly overlaps: readonly number[];
}

export interface Trace {
  /** The failing state existed by this time, which may be well before the drill saw it. */
  readonly failedBy: number;
  /** In the order of their starts. */
  readonly calls: readonly TracedCall[];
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

const mayWrite = ({ kind, name, position, outcome }: UserCall): boolean =>
  kind === 'route' ? !/^(GET|HEAD) /.test(name) : position !== undefined || outcome === 'unknown';

/**
 * The text by which a call is matched with a message. A read's result is left out, because it may list every row and
 * would match any message.
 */
const textOf = (call: UserCall): string => (mayWrite(call) ? `${call.input} ${call.result}` : call.input);

const overlap = (a: UserCall, b: UserCall): boolean => a !== b && a.startedAt < b.endedAt && b.startedAt < a.endedAt;

export function traceOf(
  { position, at, message }: Violation,
  { callsBefore, isFinal }: InvariantRecord,
  allRepeats: readonly ForcedRepeat[],
): Trace {
  // Ignore the position of a final invariant's violation. Such an invariant is checked only once, so the position says
  // nothing about the cause.
  const reached = isFinal ? [] : callsBefore.filter((call) => (call.position ?? -1) >= position);
  const failedBy = reached.reduce((first, { endedAt }) => Math.min(first, endedAt), at);
  const before = callsBefore.filter(({ startedAt }) => startedAt <= failedBy);
  const atViolation = reached.filter((call) => call.position === position && call.outcome === 'ok').slice(0, latestMax);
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
  const calls = [...new Set([...atViolation, ...related, ...checks, ...latest])].sort(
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
      isRelated: related.has(call),
      overlaps: calls.flatMap((other, index) => (overlap(call, other) ? index : [])),
    })),
    repeats: repeats.sort((a, b) => a.at - b.at).map((repeat) => ({ ...repeat, isRelated: relatedRepeats.length > 0 })),
  };
}
