import { view as toView } from '@kimberlite/base';
import { send } from '../core/send.ts';
import { type Membership, membersOf } from '../protocol/group.ts';
import type { NewEpochMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';

// From one group to the next (VRR section 7). The last op of an epoch is committed by the group of that epoch, and
// names the next. Whoever knows that enters the new epoch in a view change of its own, with a log that ends at that op:
// so its first primary is chosen by a view-change quorum of the new group, like every other.

export const newEpoch = <S>(r: Replica<S>, membership: Membership): NewEpochMessage => ({
  type: 'new-epoch',
  from: r.self,
  membership,
});

/** Somebody speaks for an epoch that is over. */
export function answerOldEpoch<S>(r: Replica<S>, to: number): void {
  if (r.boundary === null) return;
  r.mark('old-epoch-answered');
  send(r, to, newEpoch(r, { group: r.group, boundary: r.boundary }));
}

/** Until a view of this epoch is installed here, others may not have heard that it has begun. */
export function announceEpoch<S>(r: Replica<S>): void {
  const told = new Set([...membersOf(r.group), ...r.members.former]);
  for (const replica of told) if (replica !== r.self) answerOldEpoch(r, replica);
}

/**
 * A machine speaks whose number another one has. It is not heard; where that came with an epoch it is told, for it may not
 * know that it was removed, and would go on for ever as a backup that misses its primary.
 */
export function answerOldIncarnation<S>(r: Replica<S>, to: number, incarnation: number): void {
  r.mark('dead-incarnation-unheard');
  if (incarnation < (r.group.incarnations[to] ?? 0)) answerOldEpoch(r, to);
}

/** Somebody speaks for an epoch that this replica does not know: its answer to any message of this one says all. */
export function askForEpoch<S>(r: Replica<S>, from: number): void {
  send(r, from, { type: 'request-start-view', from: r.self, view: toView(r.durable.view), nonce: r.nonce });
}
