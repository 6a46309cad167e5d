import { isNormalPrimary, isVoter } from '../core/role.ts';
import type { Replica } from '../replica.ts';

/** Many heartbeats long, and soon enough for who watches. */
const othersHeardMs = 1_000;

/** Replicas heard since, self included. */
export const heardSince = <S>(r: Replica<S>, sinceUs: number): number =>
  1 + r.detector.heardUs.filter((atUs, replica) => replica !== r.self && atUs > 0 && atUs >= sinceUs).length;

/** Whether what others commit reaches this replica: a backup hears its primary, a primary a replication quorum. */
export function hearsOthers<S>(r: Replica<S>): boolean {
  const sinceUs = r.now - othersHeardMs * 1000;
  if (isNormalPrimary(r)) return heardSince(r, sinceUs) >= r.quorums.replication;
  return r.status === 'normal' && r.detector.primaryHeardUs !== null && r.detector.primaryHeardUs >= sinceUs;
}

/** Whether it had all of that a short while ago. One that hears its primary and is not heard may lag for ever. */
export function isCaughtUp<S>(r: Replica<S>): boolean {
  if (isNormalPrimary(r)) return r.applied === r.commit;
  return r.detector.caughtUpUs !== null && r.detector.caughtUpUs >= r.now - othersHeardMs * 1000;
}

/** Whoever was heard within this time is not lost. */
export const silenceMs = 1500;

/** Whether the primary has heard from it of late. */
export function isReachable<S>(r: Replica<S>, replica: number): boolean {
  if (replica === r.self) return true;
  const heardUs = isVoter(r, replica) ? (r.detector.heardUs[replica] ?? 0) : (r.members.heard.get(replica)?.atUs ?? 0);
  return heardUs > 0 && r.now - heardUs < silenceMs * 1000;
}
