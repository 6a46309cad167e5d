import { isInForce } from '@kimberlite/base';
import { primaryOf } from '../core/role.ts';
import { hasReplica, withoutReplica, withReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { voteToLeave } from '../view-change/votes.ts';

// Handles the host's report that a peer's process has ended, which may come long before a timeout. The report can be
// false, late or repeated, so its only effect is an earlier vote for a view change, which is safe at any time.

export function notePeerDown<S>(r: Replica<S>, peer: number): void {
  if (peer === r.self || !isInForce('early-votes', r.versions.inForce)) return;
  r.detector.down = withReplica(r.detector.down, peer);
  voteIfPrimaryDown(r);
}

/** Clears a report that the peer is down, because a message from it shows that it is running. */
export function notePeerUp<S>(r: Replica<S>, peer: number): void {
  r.detector.down = withoutReplica(r.detector.down, peer);
}

/**
 * Votes to leave a view whose primary was reported down, whether or not the view has started. Timers repeat the vote.
 */
export function voteIfPrimaryDown<S>(r: Replica<S>): void {
  if (r.viewChange.voted || !hasReplica(r.detector.down, primaryOf(r, r.view))) return;
  r.mark(r.status === 'normal' ? 'primary-reported-down' : 'next-primary-reported-down');
  voteToLeave(r);
}
