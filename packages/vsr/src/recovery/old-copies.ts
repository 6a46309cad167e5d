import { pipelineMax } from '@kimberlite/base';
import { isPrimary } from '../core/role.ts';
import { keepsHistory, summaryOf } from '../core/summary.ts';
import { forgetReports } from '../divergence/reports.ts';
import { isDurableAt } from '../log/entries.ts';
import { droppedOp, isBelowMark, type LogSummary, markOfReplica, withMark, withSpan } from '../protocol/log-summary.ts';
import type { Message } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { askForStartView } from '../view-change/request-start-view.ts';

// Recognises a replica that started from an old copy of its disk, and the conflicting logs that an unrecognised one can
// cause.

/**
 * Reads a message's summary before its handler runs. Returns false if the sender's committed log conflicts with this
 * one. Both replicas then ignore each other, so that neither installs the other's log or state, and the side with a
 * quorum continues.
 */
export function acceptsHistory<S>(r: Replica<S>, m: Message, incarnation: number): boolean {
  const { recovery } = r;
  if (m.type !== 'ping' && m.type !== 'do-view-change' && m.type !== 'start-view' && m.type !== 'new-epoch')
    return recovery.conflicts.size === 0 || !recovery.conflicts.has(m.from);
  const conflict = m.summary === undefined ? null : conflictWith(r, m.summary);
  if (conflict !== null) {
    if (!recovery.conflicts.has(m.from)) forgetReports(r, m.from);
    recovery.conflicts.set(m.from, conflict);
    return false;
  }
  recovery.conflicts.delete(m.from);
  if (m.summary !== undefined) learn(r, m.summary);
  if (!keepsHistory(r)) return true;
  // If the sender is a new incarnation, reset the record of how far its log was durable. It starts with an empty disk,
  // and must not be taken for an old copy.
  recovery.history = withMark(recovery.history, { replica: m.from, incarnation, logView: 0, op: 0 });
  checkOwnMark(r);
  if (
    recovery.history.isOldCopy &&
    m.type === 'start-view' &&
    m.nonce === r.nonce &&
    m.view > (recovery.target?.view ?? -1)
  )
    recovery.target = { view: m.view, op: m.suffix.at(-1)?.op ?? 0 };
  return true;
}

function conflictWith<S>(r: Replica<S>, their: LogSummary): number | null {
  const own = summaryOf(r);
  return droppedOp(own, their) ?? droppedOp(their, own);
}

/**
 * Merges a peer's summary into the local history. It adopts any higher record of how far a replica's log was durable,
 * and the view spans of ops that this replica skipped in a state sync.
 */
function learn<S>({ recovery }: Replica<S>, { marks, spans }: LogSummary): void {
  recovery.history = marks.reduce(withMark, recovery.history);
  const newest = recovery.history.spans.at(-1);
  // Adopt the peer's spans only if it has ops from the view of the newest local span. Two logs with ops of the same
  // view are equal up to those ops.
  if (newest === undefined || !spans.some(({ view }) => view === newest.view)) return;
  for (const span of spans) {
    if (span.first > newest.last) return;
    recovery.history = withSpan(recovery.history, { ...span, last: Math.min(span.last, newest.last) });
  }
}

function isBelowOwnMark<S>(r: Replica<S>): boolean {
  const mark = markOfReplica(r.recovery.history, r.self);
  return mark?.incarnation === r.members.incarnation && isBelowMark(r, mark);
}

/**
 * Flags this replica as an old copy of its disk if its log ends before the point that it once reported as durable (its
 * mark). A replica in `recovering-head` is exempt: damage may have shortened its log, and it is already waiting for a
 * primary's log (replica restart, Table E).
 */
function checkOwnMark<S>(r: Replica<S>): void {
  const { recovery } = r;
  if (recovery.history.isOldCopy || r.status === 'recovering-head' || !isBelowOwnMark(r)) return;
  recovery.history = { ...recovery.history, isOldCopy: true };
}

/**
 * Raises this replica's mark, the record of how far its log is durable, before a ping announces it. A replica that
 * started from an old copy of its disk continues its recovery instead.
 */
export function advanceOwnMark<S>(r: Replica<S>): void {
  // Do not raise the mark during state sync, when a fetched checkpoint's op counts as durable before the superblock
  // names it.
  if (!keepsHistory(r) || r.stateSync.syncing !== null || r.status !== 'normal') return;
  if (r.recovery.history.isOldCopy) return continueRecovery(r);
  const mark = { replica: r.self, incarnation: r.members.incarnation, logView: r.logView, op: durableHead(r) };
  r.recovery.history = withMark(r.recovery.history, mark);
}

/** How far below the head a durable op is sought. A replica with more unwritten ops is not helping to commit. */
const unwrittenOpsMax = 32 * pipelineMax;

/** The highest op that is known to be durable, so that the log will reach it after any crash. */
function durableHead<S>(r: Replica<S>): number {
  const low = Math.max(r.head - unwrittenOpsMax, r.wal.low, r.checkpointing.trimmed);
  for (let op = r.head; op > low; op--) if (isDurableAt(r, op)) return op;
  return r.durable.checkpoint;
}

/**
 * Ends the recovery of a replica that started from an old copy of its disk, once it has the head that the primary has
 * reported since this boot. Reaching the op that it last reported as durable is not enough, because it may have
 * acknowledged more ops after that report.
 */
function continueRecovery<S>(r: Replica<S>): void {
  const { recovery } = r;
  const target = isPrimary(r) ? { view: r.view, op: r.replication.inherited } : recovery.target;
  if (target?.view !== r.view) return askForStartView(r, r.view);
  if (r.applied < target.op || durableHead(r) < target.op || isBelowOwnMark(r)) return;
  recovery.history = { ...recovery.history, isOldCopy: false };
  recovery.target = null;
}
