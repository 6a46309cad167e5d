import { assert } from '@kimberlite/base';
import { isSettled } from '../core/role.ts';
import { backedOff, cancelTimer, setTimer } from '../core/timers.ts';
import { resetFailureDetector } from '../failure-detection/state.ts';
import { abandonMemberChanges } from '../membership/system-ops.ts';
import { resetRounds } from '../reads/state.ts';
import { refuseQueries } from '../reads/waiting-queries.ts';
import { stopRepair } from '../repair/fetch.ts';
import type { Replica } from '../replica.ts';
import { refuseQueued } from '../requests/admission.ts';
import { flush } from '../superblock/flush.ts';
import { suffixOf } from './messages.ts';
import { stopAsking } from './request-start-view.ts';

/** Enters a higher view: records the suffix, discards per-view state and persists the view (Table A.1 and A.2). */
export function enterView<S>(r: Replica<S>, view: number): void {
  assert(view > r.view, 'a view is entered once');
  assert(r.status !== 'recovering-head', 'a replica unsure of its head takes no part in a view change');
  // Record the suffix only when leaving a view whose log was installed. It then stays unchanged across views and
  // restarts until another log is installed, so that stale slots on disk cannot change the head.
  if (isSettled(r)) r.viewChange.suffix = suffixOf(r, r.commit);
  else r.mark('suffix-stays-frozen');
  leaveView(r);
  r.view = view;
  r.status = 'view-change';
  r.viewChange.phase = 'collecting';
  flush(r);
  armViewChangeTimer(r);
  r.viewChange.attempts++;
}

/** Discards per-view state, so that no ack, vote or read from the old view counts in the next. */
export function leaveView<S>(r: Replica<S>): void {
  refuseQueued(r, 'view-change');
  refuseQueries(r, 'view-change');
  abandonMemberChanges(r);
  r.machine.discardExpansions?.();
  r.intake.admissions.clear();
  r.replication.acks.clear();
  r.replication.sent.clear();
  r.viewChange.votes.clear();
  r.viewChange.dvcs.clear();
  r.replication.stash.clear();
  r.viewChange.voted = false;
  r.intake.serving = false;
  r.shutdown.transfer = null;
  resetFailureDetector(r.detector);
  resetRounds(r.reading);
  stopAsking(r);
  stopRepair(r);
  for (const timer of ['heartbeat', 'heartbeat-timeout', 'do-view-change'] as const) cancelTimer(r, timer);
}

export function armViewChangeTimer<S>(r: Replica<S>): void {
  r.viewChange.progressed = false;
  const { viewChangeMs, viewChangeCeilingMs } = r.timing;
  r.viewChange.delayMs = backedOff(r, viewChangeMs, viewChangeCeilingMs, r.viewChange.attempts);
  setTimer(r, 'view-change', r.viewChange.delayMs);
}
