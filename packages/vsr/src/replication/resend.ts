import { op as toOp, type Prepare, view as toView } from '@kimberlite/base';
import { otherReplicas } from '../core/role.ts';
import { send } from '../core/send.ts';
import { backedOff } from '../core/timers.ts';
import { bodyAt } from '../log/entries.ts';
import { hasReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { mayResendTo, neverSent, sentAgain } from '../retransmission/policy.ts';

export function resendPrepares<S>(r: Replica<S>): void {
  if (r.detector.silent) return;
  for (let op = r.commit + 1; op <= r.head; op++) {
    const prepare = bodyAt(r, op);
    const sent = r.replication.sent.get(op) ?? neverSent;
    const { prepareResendMs, prepareResendCeilingMs } = r.timing;
    const pauseMs = backedOff(r, prepareResendMs, prepareResendCeilingMs, sent.attempts) * 0.8;
    if (prepare === null || r.now - sent.atUs < pauseMs * 1000) continue;
    const acks = r.replication.acks.get(op) ?? 0;
    const without = otherReplicas(r).filter((peer) => !hasReplica(acks, peer) && mayResendTo(r, peer, sent));
    if (without.length === 0) continue;
    r.mark('prepare-sent-again');
    r.replication.sent.set(op, sentAgain(r, sent, without));
    for (const replica of without) send(r, replica, prepareMessage(r, prepare));
  }
}

export const prepareMessage = <S>(r: Replica<S>, prepare: Prepare) => ({
  type: 'prepare' as const,
  from: r.self,
  view: toView(r.view),
  commit: toOp(r.commit),
  round: r.reading.startedRound,
  prepare,
});
