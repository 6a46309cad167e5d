import { op as toOp, view as toView } from '@kimberlite/base';
import { clockVerdict } from '../clock/agreement.ts';
import { hasPeers } from '../core/role.ts';
import { broadcast } from '../core/send.ts';
import type { HeartbeatMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { noteHeartbeat } from '../retransmission/policy.ts';
import { needsNoAnswer } from './idle.ts';

export function sendHeartbeat<S>(r: Replica<S>): void {
  if (r.detector.silent || !hasPeers(r) || clockVerdict(r).type === 'outvoted') return;
  // A diverged primary must lose its view, and heartbeats would keep the backups from voting.
  if (r.divergence.quarantine !== null) return;
  r.detector.heartbeatNumber++;
  noteHeartbeat(r);
  const heartbeat: HeartbeatMessage = {
    type: 'heartbeat',
    from: r.self,
    view: toView(r.view),
    number: r.detector.heartbeatNumber,
    commit: toOp(r.commit),
    round: r.reading.startedRound,
    report: r.audit.report,
    stable: r.checkpointing.stable,
    trimmed: toOp(r.checkpointing.trimmed),
  };
  broadcast(r, needsNoAnswer(r) ? { isQuiet: true, ...heartbeat } : heartbeat);
}
