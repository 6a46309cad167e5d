import { assert, view as toView } from '@kimberlite/base';
import { isVoter } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import { sizeOf, withReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { enterView } from './enter-view.ts';

// Votes to leave a view (VR Revisited, section 4.2). A view change starts when a quorum of unexpired votes exists.

/**
 * Votes to leave the current view, which must be durable. Timers repeat the vote until the view changes or a heartbeat
 * arrives.
 */
export function voteToLeave<S>(r: Replica<S>): void {
  if (r.status === 'recovering-head' || r.durable.view !== r.view || !isVoter(r)) return;
  r.viewChange.voted = true;
  broadcast(r, { type: 'start-view-change', from: r.self, view: toView(r.view) });
  countVotes(r);
}

/** Enters the next view if a view-change quorum has voted. Expired and duplicate votes do not count. */
export function countVotes<S>(r: Replica<S>): void {
  assert(isVoter(r) && r.status !== 'recovering-head', 'only a replica that may vote counts votes');
  let voters = r.viewChange.voted ? withReplica(0, r.self) : 0;
  for (const [replica, vote] of r.viewChange.votes) {
    const live = r.now - vote.receivedUs <= r.timing.voteWindowMs * 1000;
    if (!live && vote.view === r.view) r.mark('vote-expired');
    if (live && vote.view === r.view) voters = withReplica(voters, replica);
  }
  if (sizeOf(voters) >= r.quorums.viewChange) enterView(r, r.view + 1);
}
