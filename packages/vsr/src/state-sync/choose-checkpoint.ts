import type { CheckpointRef } from '@kimberlite/base';
import { ownMark } from '../checkpoint/state.ts';
import { isVoter, primaryOf } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import type { Syncing } from './state.ts';

/** Above what is applied here; and never below the newest the superblock has named, which does not go back. */
const isOfUse = <S>(r: Replica<S>, { header }: CheckpointRef): boolean =>
  header.op >= r.checkpoint && !(r.execution.stateLoaded && header.op <= r.applied);

/** The newest that a quorum vouches for: by offering it, or through one who knows that a quorum had it. */
export function chooseTarget<S>(r: Replica<S>, offers: Syncing<S>['offers']): CheckpointRef | null {
  let best: CheckpointRef | null = null;
  const own = ownMark(r);
  for (const list of offers.values()) {
    for (const { ref, stable } of list) {
      if (best !== null && ref.header.op <= best.header.op) continue;
      if (!isOfUse(r, ref)) continue;
      const alike = [...offers].filter(
        ([from, other]) => isVoter(r, from) && other.some((o) => o.ref.checksum === ref.checksum),
      ).length;
      // An own one that cannot be read was reported by this replica too.
      const vouchers = alike + (isVoter(r) && own?.checksum === ref.checksum ? 1 : 0);
      if (stable || vouchers >= r.quorums.replication) best = ref;
    }
  }
  return best;
}

/** Rounds after which a checkpoint that only the primary has is taken. */
export const roundsMax = 6;

/**
 * Where a machine is lost and another was far behind, the primary may be the only one left with a state. It is the one
 * that clients are answered from, so it is taken when nobody else has any, rather than none for ever.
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
