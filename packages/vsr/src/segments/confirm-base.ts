import { isVouchedFor } from '../checkpoint/stability.ts';
import { isSoleVoter } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { beginSync, isPassedBy } from '../state-sync/fetch.ts';
import { armSegmentTimer } from './retention.ts';

// After loading a checkpoint in segments, replay waits for the peers to confirm its checksum. Loading rebuilds nothing,
// so the state keeps any memory corruption that the checkpoint was written with. Without the wait, replay could fail an
// assertion after every boot, before the peers' checksums have shown the damage.

export function awaitConfirmation<S>(r: Replica<S>): void {
  const { base } = r.segments;
  if (base === null || isSoleVoter(r) || isVouchedFor(r, base.ref)) return;
  r.segments.unconfirmed = { untilUs: r.now + r.timing.pingMs * 1000 };
  armSegmentTimer(r);
}

/**
 * Resumes replay once the peers have confirmed the loaded checkpoint, or the wait has ended. Runs after every event. A
 * checkpoint that differs from the majority's leads to a quarantine instead.
 */
export function considerConfirmation<S>(r: Replica<S>): void {
  const { base, unconfirmed } = r.segments;
  if (unconfirmed === null || base === null || !r.execution.stateLoaded || r.shutdown.stopped) return;
  if (!isVouchedFor(r, base.ref) && !r.intake.serving) {
    if (r.stateSync.syncing !== null) return;
    if (unconfirmed !== 'syncing' && r.now < unconfirmed.untilUs) return armSegmentTimer(r);
    // The peers are too far ahead to confirm this checkpoint. Fetch theirs, which shares most segments with it.
    if (unconfirmed !== 'syncing' && r.applied < r.commit && isPassedBy(r, r.checkpoint + 1)) {
      r.segments.unconfirmed = 'syncing';
      return beginSync(r, true);
    }
  }
  r.segments.unconfirmed = null;
  advanceApply(r);
}
