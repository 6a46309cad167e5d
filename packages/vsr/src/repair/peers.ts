import { type Checksum, op as toOp, replicasMax } from '@kimberlite/base';
import { otherReplicas, primaryOf } from '../core/role.ts';
import { send } from '../core/send.ts';
import type { Replica } from '../replica.ts';
import { nextToAsk, noteRepairRequest, pendingRepairs } from '../retransmission/policy.ts';
import type { TimesUs } from '../retransmission/state.ts';
import { heldBy } from '../view-change/log-selection.ts';

/** Requests in flight are limited per peer, so that a slow peer cannot block requests to the rest. */
const fetchesPerPeerMax = 32;
/** Fewer large prepares are requested at once, because the peer's heartbeats and new prepares queue after them. */
const fetchBytesPerPeerMax = 4_194_304;

/** After this many unanswered requests, a peer is asked only if no other is available. */
const missesMax = 3;

/**
 * Picks the next peer: known holders first, then the rest in order of round-trip time. Returns null while every peer's
 * answer may still be in transit.
 */
export function peerFor<S>(
  r: Replica<S>,
  attempts: number,
  asked: TimesUs,
  first: readonly number[] = [],
  answerBytes = 0,
): number | null {
  const speed = (peer: number): number => r.clock.samples.get(peer)?.errorUs ?? Number.MAX_SAFE_INTEGER;
  const rest = [...otherReplicas(r), ...r.members.former].filter((peer) => !first.includes(peer));
  const known = [...first, ...rest.sort((a, b) => speed(a) - speed(b) || a - b)];
  const all = attempts < known.length ? known : [...known, ...possibleFormerMembers(r, known)];
  const fetchesMax = Math.min(fetchesPerPeerMax, fetchBytesPerPeerMax / Math.max(1, answerBytes));
  const order = all.filter((peer) => pendingRepairs(r, peer) < fetchesMax);
  const answering = order.filter((peer) => (r.repair.misses[peer] ?? 0) < missesMax);
  return nextToAsk(r, answering, attempts, asked) ?? nextToAsk(r, order, attempts, asked);
}

/**
 * Every replica id besides this one and `known`, as further peers to ask while ops from before the current epoch are
 * missing. A former member may have the only copy, and the list of former members does not survive a boot.
 */
function possibleFormerMembers<S>(r: Replica<S>, known: readonly number[]): readonly number[] {
  if (r.members.wholeEpoch === r.group.epoch) return [];
  const all = Array.from({ length: replicasMax }, (_, replica) => replica);
  return all.filter((replica) => replica !== r.self && !known.includes(replica));
}

export const missed = <S>(r: Replica<S>, peer: number): void =>
  void (r.repair.misses[peer] = (r.repair.misses[peer] ?? 0) + 1);

/** Peers likely to have the body: those whose do_view_change reported it, or the primary for an uncommitted op. */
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
