import { replicasMax } from '@kimberlite/base';

export interface FailureDetector {
  heartbeatNumber: number;
  /** When each replica was last heard in this view, by id; 0: not yet. */
  heardUs: number[];
  /** Since when something has waited for backups; null: nothing does (pitfall 61). */
  waitingSinceUs: number | null;
  /** Gave up: sends neither heartbeats nor retransmissions until a quorum is heard (pitfall 31). */
  silent: boolean;
  /** The applied op as a heartbeat last saw it, and since when (Table B, row 5). */
  progress: { readonly applied: number; readonly atUs: number };
  /** An op that is committed and not durable here, and since when; null: none was seen. */
  diskLag: { readonly op: number; readonly atUs: number } | null;
  /** Greatest heartbeat number seen in this view. */
  heartbeatSeen: number;
  /** When a primary was last heard; null: not since the boot. */
  primaryHeardUs: number | null;
  /** When this backup last had applied all that its primary said was committed; null: not since the boot. */
  caughtUpUs: number | null;
  /** When the heartbeat timeout was to fire: a late one says that this replica slept, not that the primary did. */
  heartbeatDueUs: number;
  /** Decaying maximum of the gaps between heartbeats, microseconds. */
  heartbeatGapUs: number;
}

export const createFailureDetector = (): FailureDetector => ({
  heartbeatNumber: 0,
  heardUs: Array.from({ length: replicasMax }, () => 0),
  waitingSinceUs: null,
  silent: false,
  progress: { applied: 0, atUs: 0 },
  diskLag: null,
  heartbeatSeen: 0,
  primaryHeardUs: null,
  caughtUpUs: null,
  heartbeatDueUs: 0,
  heartbeatGapUs: 0,
});

export const cloneFailureDetector = (detector: FailureDetector): FailureDetector => ({
  ...detector,
  heardUs: [...detector.heardUs],
});

/** Clears what was observed in the view that the replica leaves. */
export function resetFailureDetector(detector: FailureDetector): void {
  detector.silent = false;
  detector.waitingSinceUs = null;
  detector.heartbeatSeen = 0;
  detector.heartbeatNumber = 0;
  detector.heardUs.fill(0);
}
