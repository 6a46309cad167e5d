import type { CheckpointRef } from '@kimberlite/base';
import { ownMark } from '../checkpoint/state.ts';
import { isVoter, primaryOf } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import type { Syncing } from './state.ts';

/** A usable checkpoint is above the applied op, and not below the superblock's checkpoint op, which never decreases. */
const isOfUse = <S>(r: Replica<S>, { header }: CheckpointRef): boolean =>
  header.op >= r.checkpoint && !(r.execution.stateLoaded && header.op <= r.applied);

/** A checkpoint that could not be completed waits some rounds, so that other offers and the local log are tried. */
const isPostponed = <S>(r: Replica<S>, { checksum }: CheckpointRef): boolean =>
  r.segments.fetch.incomplete.includes(checksum) && (r.stateSync.syncing?.rounds ?? 0) < roundsMax;

/** The newest usable checkpoint that a replication quorum offers, or that a peer knows to be stable. */
export function chooseTarget<S>(r: Replica<S>, offers: Syncing<S>['offers']): CheckpointRef | null {
  let best: CheckpointRef | null = null;
  const own = ownMark(r);
  for (const list of offers.values()) {
    for (const { ref, stable } of list) {
      if (best !== null && ref.header.op <= best.header.op) continue;
      if (!isOfUse(r, ref)) continue;
      if (isPostponed(r, ref)) continue;
      const alike = [...offers].filter(
        ([from, other]) => isVoter(r, from) && other.some((o) => o.ref.checksum === ref.checksum),
      ).length;
      // A local checkpoint with the same checksum counts even if it is now unreadable.
      const vouchers = alike + (isVoter(r) && own?.checksum === ref.checksum ? 1 : 0);
      if (stable || vouchers >= r.quorums.replication) best = ref;
    }
  }
  return best;
}

/** Rounds without a confirmed offer after which the primary's checkpoint is accepted alone. */
export const roundsMax = 6;

/**
 * Falls back to the primary's checkpoint if no offer contradicts it. With one machine lost and another far behind, only
 * the primary may have a state. Clients are already served from that state, and the alternative is to wait forever.
 */
export function primarysCheckpoint<S>(r: Replica<S>, s: Syncing<S>): CheckpointRef | null {
  if (s.rounds < roundsMax || r.status !== 'normal') return null;
  const [newest] = s.offers.get(primaryOf(r, r.view)) ?? [];
  if (newest === undefined || !isOfUse(r, newest.ref)) return null;
  for (const list of s.offers.values()) {
    const other = list.find(({ ref }) => ref.header.op === newest.ref.header.op);
    if (other !== undefined && other.ref.checksum !== newest.ref.checksum) return null;
  }
  r.mark('checkpoint-of-the-primary-alone');
  return newest.ref;
}
