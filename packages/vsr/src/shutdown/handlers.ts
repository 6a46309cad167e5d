import { isNormalPrimary, isSoleVoter } from '../core/role.ts';
import { setTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { refuseQueued } from '../requests/admission.ts';
import { voteToLeave } from '../view-change/votes.ts';
import { emitStopped } from './state.ts';

// A graceful stop: the primary hands over before it leaves. A hint to the others and nothing more; what it does is
// an ordinary vote, and the view change that follows is an ordinary one.

export function onStop<S>(r: Replica<S>): void {
  if (r.shutdown.stopping) return;
  r.shutdown.stopping = true;
  if (!isNormalPrimary(r)) return emitStopped(r);
  refuseQueued(r, 'stopping');
  r.shutdown.deadlineUs = r.now + r.timing.stopMs * 1000;
  handOver(r);
}

/** Once nothing is in flight, asks to be replaced; again and again, until the next view has begun or the time is up. */
export function handOver<S>(r: Replica<S>): void {
  if (!r.shutdown.stopping || r.shutdown.stopped) return;
  if (r.now >= r.shutdown.deadlineUs) return emitStopped(r);
  setTimer(r, 'stop', r.timing.voteResendMs);
  if (!isNormalPrimary(r) || r.head > r.commit) return;
  if (isSoleVoter(r)) return emitStopped(r);
  voteToLeave(r);
}

/** Asked once: whoever wants it may see that nothing came of it, and ask again. */
export function onTransfer<S>(r: Replica<S>): void {
  if (isNormalPrimary(r) && !isSoleVoter(r)) voteToLeave(r);
}
