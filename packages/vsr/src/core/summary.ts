import { isInForce, type PrepareHeader } from '@kimberlite/base';
import { type LogSummary, withSpan } from '../protocol/log-summary.ts';
import type { Replica } from '../replica.ts';
import { hasPeers } from './role.ts';

// Describes this replica's log to its peers. recovery/old-copies.ts acts on what they send.

/**
 * Whether the replica keeps a history of its log, by which old copies of a disk are recognised. A replica whose disk
 * predates that feature starts a history as soon as a peer has sent it marks, which record how far each member's disk
 * is known to have got.
 */
export const keepsHistory = <S>(r: Replica<S>): boolean =>
  hasPeers(r) && (isInForce('log-summaries', r.durable.versionInForce) || r.recovery.history.marks.length > 0);

const headerAt = <S>(r: Replica<S>, op: number): PrepareHeader | null => r.wal.entries.get(op)?.header ?? null;

function noteCommitted<S>({ recovery }: Replica<S>, header: PrepareHeader | null): void {
  if (header === null || header.op === 0) return;
  const { view, op, id } = header;
  recovery.history = withSpan(recovery.history, { view, first: op, firstId: id, last: op });
}

/** Adds an applied op and its predecessor to the log history if they were prepared in different views. */
export function noteViewOfApplied<S>(r: Replica<S>, header: PrepareHeader): void {
  if (header.view === r.recovery.appliedView || !keepsHistory(r)) return;
  r.recovery.appliedView = header.view;
  noteCommitted(r, headerAt(r, header.op - 1));
  noteCommitted(r, header);
}

/**
 * Records the newest committed op in the log history. The header at the commit number counts only if parent ids link it
 * to the head. Until then the history ends at the applied op.
 */
export function updateSpans<S>(r: Replica<S>): void {
  noteCommitted(r, headerAt(r, r.applied));
  if (r.commit >= r.wal.linkedLow) noteCommitted(r, headerAt(r, r.commit));
}

export function summaryOf<S>(r: Replica<S>): LogSummary {
  updateSpans(r);
  let inherited = r.head;
  while (inherited > r.commit && headerAt(r, inherited)?.view === r.logView) inherited--;
  return { logView: r.logView, inherited, ...r.recovery.history };
}

/** The `summary` field of a message, once the protocol version has it. */
export const summaryField = <S>(r: Replica<S>): { readonly summary?: LogSummary } =>
  keepsHistory(r) ? { summary: summaryOf(r) } : {};
