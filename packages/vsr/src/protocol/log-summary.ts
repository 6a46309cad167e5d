import type { Checksum } from '@kimberlite/base';

// A replica that starts from an old copy of its disk has forgotten ops that it acknowledged, and nothing on that disk
// shows it. Replicas therefore remember facts about each other's logs. docs/internals/protocol.md, "Old copies", has
// the rules.

/**
 * How far a replica's log was durable. Marks are ordered by incarnation, log view and op. An intact replica never falls
 * below its mark, because only a new log view shortens its log, and only a new incarnation empties it.
 */
export interface AckMark {
  readonly replica: number;
  readonly incarnation: number;
  readonly logView: number;
  readonly op: number;
}

/** Committed ops that were prepared in one view. The view may have prepared others before `first` and after `last`. */
export interface ViewSpan {
  readonly view: number;
  readonly first: number;
  readonly firstId: Checksum;
  readonly last: number;
}

/** The most `ViewSpan`s that a replica keeps. Each adds 40 bytes to every ping. */
export const viewSpansMax = 16;

/**
 * What a replica keeps across restarts to recognise a replica that started from an old copy of its disk. Nothing else
 * depends on it.
 */
export interface LogHistory {
  /**
   * How far each replica's log is known to have been durable. At most one entry for each replica, including this one.
   */
  readonly marks: readonly AckMark[];
  /** The ranges of committed ops that recent views prepared, ascending by view. */
  readonly spans: readonly ViewSpan[];
  /** This replica's log was found to lack ops that it once had on disk, and it has not caught up since. */
  readonly isOldCopy: boolean;
}

export const emptyLogHistory: LogHistory = { marks: [], spans: [], isOldCopy: false };

/**
 * What a replica sends with each message that could make the receiver replace its log or state. Since protocol
 * version 6.
 */
export interface LogSummary extends LogHistory {
  readonly logView: number;
  /**
   * An upper bound on the ops that the sender's log inherited from earlier views. Every op above it was prepared in
   * `logView`.
   */
  readonly inherited: number;
}

export const markOfReplica = ({ marks }: LogHistory, replica: number): AckMark | undefined =>
  marks.find((mark) => mark.replica === replica);

/** Whether a log with this log view and head lacks something that the mark covers. */
export const isBelowMark = (log: { readonly logView: number; readonly head: number }, mark: AckMark): boolean =>
  (log.logView - mark.logView || log.head - mark.op) < 0;

/** Raises a replica's mark. Returns the same history if the mark is not higher. */
export function withMark(history: LogHistory, mark: AckMark): LogHistory {
  const known = markOfReplica(history, mark.replica);
  if (known && (mark.incarnation - known.incarnation || mark.logView - known.logView || mark.op - known.op) <= 0)
    return history;
  return { ...history, marks: [...history.marks.filter((other) => other !== known), mark] };
}

/** Adds or widens the span of a view. Returns the same history if that changes nothing. */
export function withSpan(history: LogHistory, span: ViewSpan): LogHistory {
  const known = history.spans.find(({ view }) => view === span.view);
  if (known && known.first <= span.first && known.last >= span.last) return history;
  const { first, firstId } = known && known.first <= span.first ? known : span;
  const added = { view: span.view, first, firstId, last: Math.max(span.last, known?.last ?? 0) };
  const spans = [...history.spans.filter((other) => other !== known), added]
    .sort((a, b) => a.view - b.view)
    .slice(-viewSpansMax);
  return spans.includes(added) ? { ...history, spans } : history;
}

export const lastCommitted = ({ spans }: LogHistory): number => spans.at(-1)?.last ?? 0;

/**
 * An op that `earlier` has committed and that `later` has dropped or replaced, or null. Views never decrease along a
 * log, so this needs none of the ops themselves, which may be trimmed. For example, if ops 1 to 200 are from view 3, op
 * 101 cannot be from view 4.
 */
export function droppedOp(earlier: LogSummary, later: LogSummary): number | null {
  for (const span of later.spans) {
    const contradicts = ({ view, first, firstId, last }: ViewSpan): boolean =>
      view === span.view ? first === span.first && firstId !== span.firstId : view < span.view && last >= span.first;
    if (earlier.spans.some(contradicts)) return span.first;
  }
  return later.logView > earlier.logView && later.inherited < lastCommitted(earlier) ? later.inherited + 1 : null;
}
