import { setTimer } from '../core/timers.ts';
import type { AuditStep } from '../protocol/state-machine.ts';
import type { Replica } from '../replica.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { isIntact, isOutcomeIntact } from '../sessions/seals.ts';
import type { SessionEntry } from '../sessions/state.ts';
import { sizeOfOutcome } from '../sessions/table.ts';
import { noteMemoryDamage } from './state.ts';

// Detects memory corruption. A flipped bit does not change an incrementally maintained hash, so the replica
// continuously rechecks its state, one slice at a time, against the hashes taken when it was written.

export function startAudit<S>(r: Replica<S>): void {
  if (r.audit.auditor !== null) setTimer(r, 'audit', r.timing.auditRestMs);
}

/** Audits one slice. Each pass covers the sessions, then the state machine's state. */
export function onAuditTimer<S>(r: Replica<S>): void {
  const looks = r.execution.stateLoaded && r.divergence.quarantine === null;
  const found = looks ? nextSlice(r) : null;
  setTimer(r, 'audit', found?.type === 'more' ? r.timing.auditMs : r.timing.auditRestMs);
  if (found?.type === 'damaged') noteMemoryDamage(r, found.where);
}

function nextSlice<S>(r: Replica<S>): AuditStep | null {
  if (r.audit.cursor !== null) return auditSessions(r, r.audit.cursor);
  const found = auditState(r);
  if (found?.type !== 'more') r.audit.cursor = 0;
  return found;
}

function auditState<S>(r: Replica<S>): AuditStep | null {
  try {
    return r.audit.auditor?.next(r.state) ?? null;
  } catch (error) {
    awaitSegment(r, error, false);
    r.audit.auditor = r.machine.auditor?.() ?? null;
    return null;
  }
}

/** Limits on the outcome bytes and sessions in one slice. */
const sliceBytes = 131_072;
const sliceSessions = 256;

/**
 * Audits one slice of sessions, skipping the first `done`. A session that an eviction shifts into the skipped part
 * waits for the next pass.
 */
function auditSessions<S>(r: Replica<S>, done: number): AuditStep {
  let seen = 0;
  let bytes = 0;
  for (const entry of r.clientTable.sessions.values()) {
    if (++seen <= done) continue;
    if (bytes >= sliceBytes || seen > done + sliceSessions) return { type: 'more' };
    if (!isSound(entry)) return { type: 'damaged', where: `session ${entry.session}` };
    r.audit.cursor = seen;
    bytes += entry.outcomeBytes;
  }
  r.audit.cursor = null;
  return { type: 'more' };
}

function isSound(entry: SessionEntry): boolean {
  let bytes = 0;
  for (const outcome of entry.outcomes.values()) {
    if (!isOutcomeIntact(outcome)) return false;
    bytes += sizeOfOutcome(outcome);
  }
  return isIntact(entry) && bytes === entry.outcomeBytes;
}
