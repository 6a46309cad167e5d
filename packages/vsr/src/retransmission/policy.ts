import { isMember } from '../core/role.ts';
import type { Replica } from '../replica.ts';
import type { TimesUs } from './state.ts';

// When to send something a second time. A line between two replicas keeps the order of what it carries, so what was sent
// may be on its way for as long as nothing that was sent later has been answered. Another copy would only stand behind it:
// sent again by the clock alone, a few large prepares or parts of a checkpoint keep a slow line busy for ever, and every
// heartbeat waits. All times are microseconds of the own monotonic clock.

/** Some seconds of heartbeats. Whoever takes longer to answer has still the pings, which bring their time back. */
const heartbeatsMax = 64;

/** The same times, but for that one, which does not go back. */
export const withTime = (times: TimesUs, at: number, us: number): TimesUs =>
  Array.from({ length: Math.max(times.length, at + 1) }, (_, i) => Math.max(times[i] ?? 0, i === at ? us : 0));

export function noteAnswered<S>(r: Replica<S>, peer: number, sentUs: number): void {
  r.retransmission.answered = {
    ...r.retransmission.answered,
    sentUs: withTime(r.retransmission.answered.sentUs, peer, sentUs),
  };
}

export const noteRepairRequest = <S>(r: Replica<S>, peer: number): void =>
  void (r.retransmission.owed[peer] ??= []).push(r.now);

/** A prepare that it was asked for. */
export function noteRepairReply<S>(r: Replica<S>, peer: number): void {
  r.retransmission.owed[peer]?.shift();
  r.retransmission.answered = {
    ...r.retransmission.answered,
    gaveUs: withTime(r.retransmission.answered.gaveUs, peer, r.now),
  };
}

/** Prepares on their way from it, whether they are still wanted or not. */
export function pendingRepairs<S>(r: Replica<S>, peer: number): number {
  const owed = r.retransmission.owed[peer] ?? [];
  const lost = owed.findIndex((sentUs) => !isPastDelivery(r, peer, sentUs));
  owed.splice(0, lost < 0 ? owed.length : lost);
  return owed.length;
}

export function noteHeartbeat<S>(r: Replica<S>): void {
  const heartbeatsUs = withTime(
    r.retransmission.answered.heartbeatsUs,
    r.detector.heartbeatNumber % heartbeatsMax,
    r.now,
  );
  r.retransmission.answered = { ...r.retransmission.answered, heartbeatsUs };
}

export function noteHeartbeatAnswered<S>(r: Replica<S>, peer: number, number: number): void {
  if (number > r.detector.heartbeatNumber || number <= r.detector.heartbeatNumber - heartbeatsMax) return;
  noteAnswered(r, peer, r.retransmission.answered.heartbeatsUs[number % heartbeatsMax] ?? 0);
}

/** Nothing was sent to it then, or it would have come, and the answer to it too. Who has left the group is sent no pings. */
export const isPastDelivery = <S>(r: Replica<S>, peer: number, sentUs: number): boolean =>
  sentUs === 0 || sentUs < (r.retransmission.answered.sentUs[peer] ?? 0) || !isMember(r, peer);

/** Whose turn it is to be asked for something, by when each was; null: the answers of all may be on their way. */
export function nextToAsk<S>(r: Replica<S>, peers: readonly number[], turn: number, asked: TimesUs): number | null {
  const first = turn % Math.max(1, peers.length);
  const inTurn = [...peers.slice(first), ...peers.slice(0, first)];
  return inTurn.find((peer) => isPastDelivery(r, peer, asked[peer] ?? 0)) ?? null;
}

/** What was sent to all, and perhaps again to some. */
export interface Sent {
  readonly firstUs: number;
  /** The last time that anybody was sent it again. */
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

/** Another peer is to be asked: it is not coming, and not because one thing comes after another. */
export function isOverdue<S>(r: Replica<S>, peer: number, sentUs: number): boolean {
  const timeoutUs = r.timing.repairTimeoutMs * 1000;
  if (r.now - sentUs < timeoutUs) return false;
  return isPastDelivery(r, peer, sentUs) || r.now - (r.retransmission.answered.gaveUs[peer] ?? 0) >= timeoutUs;
}
