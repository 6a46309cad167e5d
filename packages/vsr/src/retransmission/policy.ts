import { isMember } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import type { TimesUs } from './state.ts';

// Decides when to resend. Connections preserve order, so a message may be in transit until the peer answers a later
// one, and another copy would only queue after it. With timeouts alone, a few large prepares or checkpoint parts could
// saturate a slow link forever and delay every heartbeat. All times are local monotonic microseconds.

/**
 * How many heartbeats' send times are kept: a few seconds' worth. Slower peers are tracked through pings, whose answers
 * echo the send time.
 */
const heartbeatsMax = 64;

/** Returns a copy with the time at index `at` raised to at least `us`. */
export function withTime(times: TimesUs, at: number, us: number): TimesUs {
  const copy = times.slice();
  while (copy.length <= at) copy.push(0);
  copy[at] = Math.max(copy[at] ?? 0, us);
  return copy;
}

export function noteAnswered<S>(r: Replica<S>, peer: number, atUs: number): void {
  const { sentUs, gaveUs, heartbeatsUs } = r.retransmission.answered;
  r.retransmission.answered = { sentUs: withTime(sentUs, peer, atUs), gaveUs, heartbeatsUs };
}

export const noteRepairRequest = <S>(r: Replica<S>, peer: number): void =>
  void (r.retransmission.owed[peer] ??= []).push(r.now);

/** Records that the peer supplied a requested prepare. */
export function noteRepairReply<S>(r: Replica<S>, peer: number): void {
  r.retransmission.owed[peer]?.shift();
  noteSupply(r, peer, r.now);
}

/** Records that data is arriving from the peer. Its outstanding answers may be queued after that data. */
export function noteSupply<S>(r: Replica<S>, peer: number, atUs: number): void {
  r.retransmission.answered = {
    ...r.retransmission.answered,
    gaveUs: withTime(r.retransmission.answered.gaveUs, peer, atUs),
  };
}

/** Counts the prepares that may be in transit from the peer, including those no longer needed. */
export function pendingRepairs<S>(r: Replica<S>, peer: number): number {
  const owed = r.retransmission.owed[peer] ?? [];
  const lost = owed.findIndex((sentUs) => !isPastDelivery(r, peer, sentUs));
  owed.splice(0, lost < 0 ? owed.length : lost);
  return owed.length;
}

export function noteHeartbeat<S>(r: Replica<S>): void {
  const { sentUs, gaveUs, heartbeatsUs } = r.retransmission.answered;
  const at = r.detector.heartbeatNumber % heartbeatsMax;
  r.retransmission.answered = { sentUs, gaveUs, heartbeatsUs: withTime(heartbeatsUs, at, r.now) };
}

export function noteHeartbeatAnswered<S>(r: Replica<S>, peer: number, number: number): void {
  if (number > r.detector.heartbeatNumber || number <= r.detector.heartbeatNumber - heartbeatsMax) return;
  noteAnswered(r, peer, r.retransmission.answered.heartbeatsUs[number % heartbeatsMax] ?? 0);
}

/**
 * Whether a message sent at `sentUs`, and its answer, can no longer be in transit. Always true if nothing was sent (0),
 * and for non-members, which receive no pings.
 */
export const isPastDelivery = <S>(r: Replica<S>, peer: number, sentUs: number): boolean =>
  sentUs === 0 || sentUs < (r.retransmission.answered.sentUs[peer] ?? 0) || !isMember(r, peer);

/** The next peer in round-robin order with no request in transit, or null if there is none. */
export function nextToAsk<S>(r: Replica<S>, peers: readonly number[], turn: number, asked: TimesUs): number | null {
  const first = turn % Math.max(1, peers.length);
  const inTurn = [...peers.slice(first), ...peers.slice(0, first)];
  return inTurn.find((peer) => isPastDelivery(r, peer, asked[peer] ?? 0)) ?? null;
}

/** The transmission history of a broadcast. */
export interface Sent {
  readonly firstUs: number;
  /** The time of the latest transmission to any peer. For a large prepare, when it was last seen to be in transit. */
  readonly atUs: number;
  readonly attempts: number;
  readonly againUs: TimesUs;
}

export const neverSent: Sent = { firstUs: 0, atUs: 0, attempts: 0, againUs: [] };
export const sentNow = <S>(r: Replica<S>): Sent => ({ firstUs: r.now, atUs: r.now, attempts: 0, againUs: [] });

export const mayResendTo = <S>(r: Replica<S>, peer: number, { firstUs, againUs }: Sent): boolean =>
  isPastDelivery(r, peer, Math.max(firstUs, againUs[peer] ?? 0));

export const sentAgain = <S>(r: Replica<S>, sent: Sent, to: readonly number[]): Sent => ({
  ...sent,
  atUs: r.now,
  attempts: sent.attempts + 1,
  againUs: to.reduce((times, peer) => withTime(times, peer, r.now), sent.againUs),
});

/**
 * Whether to ask another peer: the request timed out, and is not merely queued after answers that are still arriving.
 */
export function isOverdue<S>(r: Replica<S>, peer: number, sentUs: number): boolean {
  const timeoutUs = r.timing.repairTimeoutMs * 1000;
  if (r.now - sentUs < timeoutUs) return false;
  return isPastDelivery(r, peer, sentUs) || r.now - (r.retransmission.answered.gaveUs[peer] ?? 0) >= timeoutUs;
}
