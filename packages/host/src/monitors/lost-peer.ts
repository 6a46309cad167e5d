import { membersOf, type Replica } from '@kimberlite/vsr';

/** A peer counts as just lost while its last answer is between these numbers of ping intervals old. */
const lostPings = { from: 2.5, to: 12 } as const;

/**
 * Whether a member has just stopped answering, while a majority still does. A client cannot tell a dead host from its
 * own slow network, so it asks another replica. The majority shows that this replica was not the one that stalled.
 */
export function hasLostPeer<S>(r: Replica<S>, nowUs: number): boolean {
  const ages = membersOf(r.group).map((member) => {
    const answeredUs = member === r.self ? nowUs : r.retransmission.answered.sentUs[member] || -Infinity;
    return (nowUs - answeredUs) / (r.timing.pingMs * 1000);
  });
  const answering = ages.filter((age) => age < lostPings.from).length;
  return answering >= r.quorums.majority && ages.some((age) => age >= lostPings.from && age < lostPings.to);
}
