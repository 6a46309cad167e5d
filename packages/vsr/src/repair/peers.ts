import { type Checksum, op as toOp, replicasMax } from '@kimberlite/base';
import { otherReplicas, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import type { Replica } from '../replica.ts';
import { nextToAsk, noteRepairRequest, pendingRepairs } from '../retransmission/policy.ts';
import type { TimesUs } from '../retransmission/state.ts';
import { heldBy } from '../view-change/log-selection.ts';

/** Requests in flight to one peer, so that a slow one cannot eat the budget of the others (pitfall 34). */
const fetchesPerPeerMax = 32;

/** After so many unanswered requests a peer is asked only when no other is left. */
const missesMax = 3;

/**
 * The next peer to ask: first whoever is known to have it, then the others in turn, the fastest first. Null while the
 * answers of all may be on their way.
 */
export function peerFor<S>(
  r: Replica<S>,
  attempts: number,
  asked: TimesUs,
  first: readonly number[] = [],
): number | null {
  const speed = (peer: number): number => r.clock.samples.get(peer)?.errorUs ?? Number.MAX_SAFE_INTEGER;
  const rest = [...otherReplicas(r), ...r.members.former].filter((peer) => !first.includes(peer));
  const known = [...first, ...rest.sort((a, b) => speed(a) - speed(b) || a - b)];
  const all = attempts < known.length ? known : [...known, ...possibleFormerMembers(r, known)];
  const order = all.filter((peer) => pendingRepairs(r, peer) < fetchesPerPeerMax);
  const answering = order.filter((peer) => (r.repair.misses[peer] ?? 0) < missesMax);
  return nextToAsk(r, answering, attempts, asked) ?? nextToAsk(r, order, attempts, asked);
}

/** Until it has everything up to its epoch, whoever left may have the only copy; after a boot it does not know who did. */
function possibleFormerMembers<S>(r: Replica<S>, known: readonly number[]): readonly number[] {
  if (r.members.wholeEpoch === r.group.epoch) return [];
  const all = Array.from({ length: replicasMax }, (_, replica) => replica);
  return all.filter((replica) => replica !== r.self && !known.includes(replica));
}

export const missed = <S>(r: Replica<S>, peer: number): void =>
  void (r.repair.misses[peer] = (r.repair.misses[peer] ?? 0) + 1);

/** Who is likely to have the body: holders by their do_view_change, the primary for what is undecided. */
export function likelyHolders<S>(r: Replica<S>, op: number, id: Checksum): readonly number[] {
  if (r.viewChange.phase === 'fetching' && r.status === 'view-change') {
    const entry = { op, id, header: null };
    return [...r.viewChange.dvcs.values()].filter((d) => d.from !== r.self && heldBy(d, entry)).map((d) => d.from);
  }
  return op > r.commit ? [primaryOf(r, r.view)].filter((peer) => peer !== r.self) : [];
}

export function askForPrepare<S>(r: Replica<S>, peer: number, op: number, id: Checksum): void {
  noteRepairRequest(r, peer);
  send(r, peer, { type: 'request-prepare', from: r.self, op: toOp(op), id });
}
