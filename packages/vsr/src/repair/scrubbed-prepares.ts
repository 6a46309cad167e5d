import type { Prepare } from '@kimberlite/base';
import { otherReplicas } from '../core/role.ts';
import { armTimer, jittered } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { nextToAsk, pendingRepairs, withTime } from '../retransmission/policy.ts';
import { askForPrepare } from './peers.ts';

/** A peer gets another request only while fewer than this many are pending. */
const flightsMax = 8;

/** Requests the next damaged prepares. Every repair round calls this. */
export function fetchScrubbedPrepares<S>(r: Replica<S>): void {
  const { prepares } = r.repair.scrub;
  if (prepares.size === 0) return;
  for (const [op, { id, sentUs, attempts, asked }] of prepares) {
    if (op <= r.checkpointing.trimmed) {
      prepares.delete(op);
      continue;
    }
    const others = otherReplicas(r).filter((peer) => pendingRepairs(r, peer) < flightsMax);
    if (others.length === 0) break;
    if (attempts > 0 && r.now - sentUs < r.timing.repairTimeoutMs * 1000) continue;
    const peer = nextToAsk(r, others, op + attempts, asked);
    if (peer === null) continue;
    // Move the op to the end, so that one that no peer has does not block the rest.
    prepares.delete(op);
    prepares.set(op, { id, sentUs: r.now, attempts: attempts + 1, asked: withTime(asked, peer, r.now) });
    askForPrepare(r, peer, op, id);
  }
  armTimer(r, 'repair', jittered(r, r.timing.repairMs));
}

/** Writes the prepare and returns true if it was requested to repair an evicted op. */
export function takeScrubbedPrepare<S>(r: Replica<S>, prepare: Prepare): boolean {
  const { op, id } = prepare.header;
  if (r.repair.scrub.prepares.get(op)?.id !== id) return false;
  r.repair.scrub.prepares.delete(op);
  r.out.push({ type: 'write-to-log', prepare });
  fetchScrubbedPrepares(r);
  return true;
}
