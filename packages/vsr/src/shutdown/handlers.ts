import { isInForce } from '@kimberlite/base';
import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { keepsHistory, updateSpans } from '../core/summary.ts';
import { setTimer } from '../core/timers.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import type { Replica } from '../replica.ts';
import { refuseQueued } from '../requests/admission.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { emitStopped } from './state.ts';

// Graceful shutdown and transfers. A primary hands over by an ordinary vote and an ordinary view change.

export function onStop<S>(r: Replica<S>): void {
  if (r.shutdown.stopping) return;
  r.shutdown.stopping = true;
  if (keepsHistory(r)) updateSpans(r);
  if (!isNormalPrimary(r)) return emitStopped(r);
  refuseQueued(r, 'stopping');
  r.shutdown.deadlineUs = r.now + r.timing.stopMs * 1000;
  if (r.head === r.commit && isInForce('prepared-handovers', r.versions.inForce)) sendHeartbeat(r);
  handOver(r);
}

/** Votes to leave the view once no op is in flight. Repeats until the next view starts or the deadline passes. */
export function handOver<S>(r: Replica<S>): void {
  if (r.shutdown.stopped) return;
  if (!r.shutdown.stopping) return advanceTransfer(r);
  if (r.now >= r.shutdown.deadlineUs) return emitStopped(r);
  setTimer(r, 'stop', r.timing.voteResendMs);
  if (!isNormalPrimary(r) || r.head > r.commit) return;
  if (isSoleVoter(r)) return emitStopped(r);
  voteToLeave(r);
}

/**
 * Runs after a commit. A primary that is handing over votes as soon as its last op commits, because it refuses writes
 * and waiting for its timer would prolong that.
 */
export function handOverIfDrained<S>(r: Replica<S>): void {
  if (!r.shutdown.stopping && r.shutdown.transfer !== 'draining') return;
  if (!isNormalPrimary(r) || isSoleVoter(r) || r.head > r.commit) return;
  if (!isInForce('early-votes', r.versions.inForce)) return;
  // Announce the commit first, so that the next primary need not commit these ops again.
  sendHeartbeat(r);
  handOver(r);
}

/** Commits the ops in flight, and votes once to leave the view. The operator can check the result and retry. */
export function onTransfer<S>(r: Replica<S>): void {
  if (!isNormalPrimary(r) || isSoleVoter(r)) return;
  if (r.shutdown.transfer !== null || !isInForce('prepared-handovers', r.versions.inForce)) return voteToLeave(r);
  r.shutdown.transfer = 'draining';
  refuseQueued(r, 'view-change');
  setTimer(r, 'stop', r.timing.voteResendMs);
  handOverIfDrained(r);
}

/**
 * Moves a handover to its next phase. Neither phase outlasts the timer: a primary that cannot commit votes anyway, and
 * one whose vote was lost serves again.
 */
function advanceTransfer<S>(r: Replica<S>): void {
  r.shutdown.transfer = r.shutdown.transfer === 'draining' ? 'voted' : null;
  if (r.shutdown.transfer === null) return;
  setTimer(r, 'stop', r.timing.voteWindowMs);
  voteToLeave(r);
}
