import { type Checksum, op as toOp } from '@kimberlite/base';
import { hasPeers, isSoleVoter } from '../core/role.ts';
import { send } from '../core/send.ts';
import { armTimer, cancelTimer, disarm, jittered } from '../core/timers.ts';
import { bodyAt, idAt, isDurableAt, slotAt } from '../log/entries.ts';
import { emptySlot } from '../log/state.ts';
import { writeBody } from '../log/writes.ts';
import type { Replica } from '../replica.ts';
import { isOverdue, withTime } from '../retransmission/policy.ts';
import { irreparable } from './irreparable.ts';
import { readOwn } from './log-reads.ts';
import { askForPrepare, likelyHolders, missed, peerFor } from './peers.ts';
import { fetchScrubbedPrepares } from './scrubbed-prepares.ts';

// Log repair fetches missing headers and prepares by (op, id). It never moves the head.

/** Ops ahead of the applied op whose bodies are fetched: bounds the memory of a replica that catches up. */
export const repairWindow = 128;

/** Ops read ahead while applying from the log. */
const readAhead = 32;

/** During a view change only the new primary repairs, because a backup could bring back a truncated op. */
export const mayRepair = <S>(r: Replica<S>): boolean =>
  r.status === 'normal' || (r.status === 'view-change' && r.viewChange.phase === 'fetching');

/** Requests missing headers and prepares, within the limits on requests in flight. */
export function startRepair<S>(r: Replica<S>): void {
  if (!mayRepair(r)) return;
  // Fetch no headers during state sync, because peers have trimmed their logs below the checkpoint.
  if (r.wal.linkedLow <= r.applied + 1) r.repair.headerFetch = null;
  else if (r.stateSync.syncing === null) fetchHeaders(r);
  // Fetch uncommitted ops first, because commits wait for them.
  for (let op = r.commit + 1; op <= r.head; op++) fetchBody(r, op);
  if (r.stateSync.syncing === null && r.execution.stateLoaded) fetchCommitted(r);
  fetchScrubbedPrepares(r);
  if (r.repair.damaged.size > 0 || r.repair.fetches.size > 0 || r.repair.headerFetch !== null || r.applied < r.commit)
    armRepairTimer(r);
}

function fetchCommitted<S>(r: Replica<S>): void {
  const last = Math.min(r.commit, r.applied + repairWindow);
  for (let op = Math.max(r.applied + 1, r.wal.linkedLow); op <= last; op++) fetchBody(r, op);
  // Stop when peers are saturated. A lost log file leaves thousands of damaged ops.
  for (const op of r.repair.damaged) if (!fetchBody(r, op)) return;
}

const armRepairTimer = <S>(r: Replica<S>): void => armTimer(r, 'repair', jittered(r, r.timing.repairMs));

export function stopRepair<S>(r: Replica<S>): void {
  r.repair.fetches.clear();
  r.repair.headerFetch = null;
  disarm(r, 'repair');
  cancelTimer(r, 'repair');
}

/** Whether the next header to link was evicted from memory and is on the local disk, as happens during a rebuild. */
export const readsOwnHeaders = <S>(r: Replica<S>): boolean =>
  r.wal.linkedLow > r.applied + 1 && r.wal.linkedLow < r.wal.low && isDurableAt(r, r.wal.linkedLow);

function fetchHeaders<S>(r: Replica<S>): void {
  const lowest = idAt(r, r.wal.linkedLow);
  if (readsOwnHeaders(r) && lowest !== null) return readOwn(r, r.wal.linkedLow, lowest);
  const pending = r.repair.headerFetch;
  // Wait for a pending request until it is overdue. Its answer is useful even if fetched bodies have extended the links
  // since.
  if (pending !== null && !isOverdue(r, pending.peer, pending.sentUs)) return;
  const same = pending?.high === r.wal.linkedLow;
  const attempts = same ? pending.attempts + 1 : 0;
  const asked = pending?.asked ?? [];
  const id = idAt(r, r.wal.linkedLow);
  if (id === null) return;
  const peer = peerFor(r, attempts, asked);
  if (peer === null) return;
  if (same) missed(r, pending.peer);
  r.mark('headers-fetched');
  r.repair.headerFetch = { high: r.wal.linkedLow, peer, sentUs: r.now, attempts, asked: withTime(asked, peer, r.now) };
  send(r, peer, {
    type: 'request-headers',
    from: r.self,
    low: toOp(r.applied + 1),
    high: toOp(r.wal.linkedLow),
    highId: id,
  });
}

/**
 * Follows parent ids down the log, reading headers from the local disk, or from peers if repair is allowed. Returns
 * true once the chain reaches op 1 and that op's header is known.
 */
export function traceToFirstOp<S>(r: Replica<S>): boolean {
  const first = r.wal.entries.get(1);
  if (r.wal.linkedLow > 1 && (mayRepair(r) || readsOwnHeaders(r))) fetchHeaders(r);
  else if (first?.header === null && isDurableAt(r, 1)) readOwn(r, 1, first.id);
  return r.wal.linkedLow <= 1 && first?.header?.parent === r.root.id;
}

/** After this many unanswered requests, rotating through the peers, no peer is assumed to have the item. */
const failedAttemptsMax = 12;
/** The attempts must also span this many of the longest recent heartbeat gaps, to rule out a network outage. */
const heartbeatGapsMin = 10;

/** Whether no reachable peer can supply the next op or the headers that lead to it. */
export function isNextOpUnobtainable<S>(r: Replica<S>): boolean {
  const next = r.applied + 1;
  const attempts = (r.wal.linkedLow > next ? r.repair.headerFetch : r.repair.fetches.get(next))?.attempts ?? 0;
  const timeoutUs = r.timing.repairTimeoutMs * 1000;
  if (attempts < failedAttemptsMax || attempts * timeoutUs <= heartbeatGapsMin * r.detector.heartbeatGapUs)
    return false;
  // Require a recent round trip. If this replica cannot send, its requests fail whatever the peers hold.
  return [...r.clock.samples.values()].some(({ takenUs }) => r.now - takenUs < failedAttemptsMax * timeoutUs);
}

/**
 * Whether no peer can supply the op, which is only certain for a sole voter. Its standbys, if it has any, may have the
 * op if it is committed.
 */
const isOnlyHere = <S>(r: Replica<S>, op: number): boolean => isSoleVoter(r) && (op > r.commit || !hasPeers(r));

/** Reads or requests a missing body. Returns false if no peer can take any further request. */
function fetchBody<S>(r: Replica<S>, op: number): boolean {
  const id = idAt(r, op);
  if (id === null || bodyAt(r, op) !== null) return true;
  if (isDurableAt(r, op)) {
    if (op > r.commit) readOwn(r, op, id);
    return true;
  }
  if (isOnlyHere(r, op)) throw irreparable(r, `op ${op} of the log is missing`);
  const pending = r.repair.fetches.get(op);
  const same = pending !== undefined && pending.id === id;
  if (same && !isOverdue(r, pending.peer, pending.sentUs)) return true;
  const attempts = same ? pending.attempts + 1 : 0;
  const asked = same ? pending.asked : [];
  const holders = likelyHolders(r, op, id);
  const bytes = r.wal.entries.get(op)?.header?.bodyLengthBytes;
  // Unless a holder is known, start at a different peer for each op to spread the load.
  const peer = peerFor(r, holders.length > 0 ? attempts : attempts + op, asked, holders, bytes);
  if (peer === null) return same;
  if (same) {
    missed(r, pending.peer);
    r.mark('repair-asks-another-peer');
  }
  r.repair.fetches.set(op, { id, peer, sentUs: r.now, attempts, asked: withTime(asked, peer, r.now) });
  askForPrepare(r, peer, op, id);
  return true;
}

/** Reads the next committed ops from disk, and starts repair for missing ones. */
export function readCommitted<S>(r: Replica<S>): void {
  const last = Math.min(r.commit, r.applied + readAhead);
  let missing = r.wal.linkedLow > r.applied + 1;
  for (let op = Math.max(r.applied + 1, r.wal.linkedLow); op <= last; op++) {
    const id = idAt(r, op);
    if (id === null || bodyAt(r, op) !== null) continue;
    if (isDurableAt(r, op)) readOwn(r, op, id);
    else missing = true;
  }
  if (missing) startRepair(r);
}

/**
 * Marks a corrupt slot faulty and repairs it. It is never truncated or nacked, because it may have been acknowledged.
 */
export function markUnreadable<S>(r: Replica<S>, op: number, id: Checksum): void {
  // Ops that a checkpoint covers may be trimmed and are not needed.
  if (op <= Math.max(Math.min(r.wal.low, r.applied), r.checkpointing.trimmed)) return;
  if (op < r.wal.low) {
    if (isOnlyHere(r, op) && idAt(r, op) === id) throw irreparable(r, `op ${op} of the log is missing or damaged`);
    r.wal.slots.set(op, { ...emptySlot, faulty: true });
    return startRepair(r);
  }
  const slot = slotAt(r, op);
  // If the unreadable prepare is the one that the boot found in this slot, forget it. Otherwise the slot would count as
  // durable as soon as the next op's parent id confirmed that prepare.
  if (slot.found?.id === id) r.wal.slots.set(op, { durable: null, writing: slot.writing, faulty: true });
  if (slot.durable !== id) return;
  if (isOnlyHere(r, op) && bodyAt(r, op)?.header.id !== id) throw irreparable(r, `op ${op} of the log cannot be read`);
  r.mark('unreadable-at-runtime');
  r.wal.slots.set(op, { ...slot, durable: null, faulty: true });
  if (op <= r.applied) r.repair.damaged.add(op);
  writeBody(r, op);
  startRepair(r);
}
