import { view as toView } from '@kimberlite/base';
import { send } from '../core/send.ts';
import { summaryField } from '../core/summary.ts';
import { type Membership, membersOf } from '../protocol/group.ts';
import type { NewEpochMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';

// Epoch changes (VR Revisited, section 7). The old group commits the last op of its epoch, which names the next group.
// A replica that learns this starts a view change with a log that ends at that op. The first primary of the epoch is
// therefore chosen like any other, by a view-change quorum of the new group.

export const newEpoch = <S>(r: Replica<S>, membership: Membership): NewEpochMessage => ({
  type: 'new-epoch',
  from: r.self,
  membership,
  ...summaryField(r),
});

/** Sends the current membership to a replica that is in an earlier epoch. */
export function answerOldEpoch<S>(r: Replica<S>, to: number): void {
  if (r.boundary === null) return;
  r.mark('old-epoch-answered');
  send(r, to, newEpoch(r, { group: r.group, boundary: r.boundary }));
}

/** Announces the epoch to current and former members, which may not know of it until its first view is installed. */
export function announceEpoch<S>(r: Replica<S>): void {
  const told = new Set([...membersOf(r.group), ...r.members.former]);
  for (const replica of told) if (replica !== r.self) answerOldEpoch(r, replica);
}

/**
 * Answers a dropped message from a previous incarnation. If an epoch change replaced the sender, it is notified:
 * otherwise it could run forever as a backup without a primary.
 */
export function answerOldIncarnation<S>(r: Replica<S>, to: number, incarnation: number): void {
  r.mark('dead-incarnation-unheard');
  if (incarnation < (r.group.incarnations[to] ?? 0)) answerOldEpoch(r, to);
}

/** Requests a later epoch's membership. The peer answers any message from an old view with new-epoch. */
export function askForEpoch<S>(r: Replica<S>, from: number): void {
  send(r, from, { type: 'request-start-view', from: r.self, view: toView(r.durable.view), nonce: r.nonce });
}
