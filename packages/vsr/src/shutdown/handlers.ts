import { isInForce } from '@kimberlite/base';
import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { keepsHistory, updateSpans } from '../core/summary.ts';
import { setTimer } from '../core/timers.ts';
import { sendHeartbeat } from '../failure-detection/heartbeat.ts';
import type { Replica } from '../replica.ts';
import { refuseQueued } from '../requests/admission.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { emitStopped } from './state.ts';

// Graceful shutdown. A primary hands over before it stops, using an ordinary vote and an ordinary view change.

export function onStop<S>(r: Replica<S>): void {
  if (r.shutdown.stopping) return;
  r.shutdown.stopping = true;
  if (keepsHistory(r)) updateSpans(r);
  if (!isNormalPrimary(r)) return emitStopped(r);
  refuseQueued(r, 'stopping');
  r.shutdown.deadlineUs = r.now + r.timing.stopMs * 1000;
  handOver(r);
}

/** Votes to leave the view once no op is in flight. Repeats until the next view starts or the deadline passes. */
export function handOver<S>(r: Replica<S>): void {
  if (!r.shutdown.stopping || r.shutdown.stopped) return;
  if (r.now >= r.shutdown.deadlineUs) return emitStopped(r);
  setTimer(r, 'stop', r.timing.voteResendMs);
  if (!isNormalPrimary(r) || r.head > r.commit) return;
  if (isSoleVoter(r)) return emitStopped(r);
  voteToLeave(r);
}

/** After a commit: a stopping primary refuses writes, so it votes without waiting for its timer. */
export function handOverIfDrained<S>(r: Replica<S>): void {
  if (!r.shutdown.stopping || !isNormalPrimary(r) || isSoleVoter(r) || r.head > r.commit) return;
  if (!isInForce('early-votes', r.versions.inForce)) return;
  // Announce the commit first, so that the next primary need not commit these ops again.
  sendHeartbeat(r);
  handOver(r);
}

/** Votes once to leave the view. The operator can check the result and retry. */
export function onTransfer<S>(r: Replica<S>): void {
  if (isNormalPrimary(r) && !isSoleVoter(r)) voteToLeave(r);
}
