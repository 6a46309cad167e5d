import { isNormalPrimary, isVoter } from '../core/role.ts';
import type { Replica } from '../replica.ts';

/**
 * How long contact with a peer counts as recent. It spans many heartbeats, but is short enough for a watching client to
 * move on promptly.
 */
const othersHeardMs = 1_000;

/** Counts the voters in contact since `sinceUs`, including this replica. */
export const heardSince = <S>(r: Replica<S>, sinceUs: number): number =>
  1 + r.detector.heardUs.filter((atUs, replica) => replica !== r.self && atUs > 0 && atUs >= sinceUs).length;

/**
 * Whether new commits can reach this replica: a backup needs recent contact with its primary, and a primary with a
 * replication quorum.
 */
export function hearsOthers<S>(r: Replica<S>): boolean {
  const sinceUs = r.now - othersHeardMs * 1000;
  if (isNormalPrimary(r)) return heardSince(r, sinceUs) >= r.quorums.replication;
  return r.status === 'normal' && r.detector.primaryHeardUs !== null && r.detector.primaryHeardUs >= sinceUs;
}

/**
 * Whether this is a primary whose quorum has replied within most of the shortest heartbeat timeout. It is a hint, not a
 * lease.
 */
export const isLeading = <S>(r: Replica<S>, nowUs: number): boolean =>
  isNormalPrimary(r) && heardSince(r, nowUs - 0.75 * r.timing.heartbeatTimeoutFloorMs * 1000) >= r.quorums.replication;

/** Whether the replica recently had all commits applied. One that can receive but not send may lag forever. */
export function isCaughtUp<S>(r: Replica<S>): boolean {
  if (isNormalPrimary(r)) return r.applied === r.commit;
  return r.detector.caughtUpUs !== null && r.detector.caughtUpUs >= r.now - othersHeardMs * 1000;
}

/** A replica counts as reachable for this long after its last message. */
export const silenceMs = 1500;

/** Whether the primary received a message from the replica within `silenceMs`. */
export function isReachable<S>(r: Replica<S>, replica: number): boolean {
  if (replica === r.self) return true;
  const heardUs = isVoter(r, replica) ? (r.detector.heardUs[replica] ?? 0) : (r.members.heard.get(replica)?.atUs ?? 0);
  return heardUs > 0 && r.now - heardUs < silenceMs * 1000;
}
