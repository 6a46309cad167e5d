import { op as toOp, type Prepare, view as toView } from '@kimberlite/base';
import { isLarge } from '../core/large-prepares.ts';
import { otherReplicas } from '../core/role.ts';
import { send } from '../core/send.ts';
import { backedOff } from '../core/timers.ts';
import { bodyAt } from '../log/entries.ts';
import { hasReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { mayResendTo, neverSent, sentAgain } from '../retransmission/policy.ts';

/**
 * How long a backup gets to store a large prepare after its arrival, before it is resent. The backup answers later
 * heartbeats at once, so those answers do not show that the prepare was lost.
 */
const largeStoreMs = 500;

export function resendPrepares<S>(r: Replica<S>): void {
  if (r.detector.silent) return;
  for (let op = r.commit + 1; op <= r.head; op++) {
    const prepare = bodyAt(r, op);
    const sent = r.replication.sent.get(op) ?? neverSent;
    const { prepareResendMs, prepareResendCeilingMs } = r.timing;
    const pauseMs = backedOff(r, prepareResendMs, prepareResendCeilingMs, sent.attempts) * 0.8;
    const acks = r.replication.acks.get(op) ?? 0;
    const without = otherReplicas(r).filter((peer) => !hasReplica(acks, peer) && mayResendTo(r, peer, sent));
    if (prepare !== null && isLarge(prepare)) {
      if (without.length === 0) r.replication.sent.set(op, { ...sent, atUs: r.now });
      if (r.now - sent.atUs < largeStoreMs * 1000) continue;
    }
    if (prepare === null || r.now - sent.atUs < pauseMs * 1000) continue;
    if (without.length === 0) continue;
    r.mark('prepare-sent-again');
    r.replication.sent.set(op, sentAgain(r, sent, without));
    for (const replica of without) send(r, replica, prepareMessage(r, prepare));
  }
}

/**
 * Counts a large prepare sent for repair as a transmission, so that the resend timer does not send another copy. This
 * happens after a view change, when backups request the uncommitted prepares that they lack.
 */
export function noteRepairSent<S>(r: Replica<S>, peer: number, prepare: Prepare): void {
  const { op } = prepare.header;
  const sent = r.replication.sent.get(op);
  if (sent !== undefined && isLarge(prepare)) r.replication.sent.set(op, sentAgain(r, sent, [peer]));
}

export const prepareMessage = <S>(r: Replica<S>, prepare: Prepare) => ({
  type: 'prepare' as const,
  from: r.self,
  view: toView(r.view),
  commit: toOp(r.commit),
  round: r.reading.startedRound,
  prepare,
});
