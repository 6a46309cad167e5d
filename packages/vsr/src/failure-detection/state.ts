import { replicasMax } from '@kimberlite/base';
import type { ReplicaSet } from '../protocol/replica-set.ts';

export interface FailureDetector {
  heartbeatNumber: number;
  /** Primary: the time of each voter's last message in this view, or 0. */
  heardUs: number[];
  /** Primary: when it began waiting for backups. Null while idle. */
  waitingSinceUs: number | null;
  /** The primary has abdicated. It sends no heartbeats or retransmissions until a quorum is reachable again. */
  silent: boolean;
  /** Primary: the applied op and the time of its last progress, which decide when it forfeits. */
  progress: { readonly applied: number; readonly atUs: number };
  /** Primary: a committed op that is not durable locally, and when that was noticed. */
  diskLag: { readonly op: number; readonly atUs: number } | null;
  /** Greatest heartbeat number seen in this view. */
  heartbeatSeen: number;
  /** The time of the last contact with a primary. Null if there was none since boot. */
  primaryHeardUs: number | null;
  /** When this backup last had every announced commit applied. Null if never since boot. */
  caughtUpUs: number | null;
  /** When the heartbeat timeout is due. If it fires late, this process stalled rather than the primary. */
  heartbeatDueUs: number;
  /** Decaying maximum of the gaps between heartbeats, microseconds. */
  heartbeatGapUs: number;
  /** Peers that the host reported down and that have sent nothing since. It outlasts views. */
  down: ReplicaSet;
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
  down: 0,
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
