// In a strict rotation, a caller with one small request waits for a turn of every caller that has a backlog. So a
// newcomer may take its first turn early. To keep a stream of newcomers from starving the others, the member that has
// waited longest gets a turn whenever they have used `aheadMsMax`.
//
// For example, if turns take 0.5 ms, two newcomers go first, then the oldest member, then two more newcomers.

/** The time that newcomers may take ahead of their turn, before the member that has waited longest gets one. */
const aheadMsMax = 1;
/** A shorter turn counts as this long, so that only a bounded number of turns fit into `aheadMsMax`. */
const turnMsMin = 1 / 64;

/** A member's place in one `Turns`, which alone writes these fields. */
export interface Place<T> {
  status: 'out' | 'queued' | 'newcomer';
  before: T | undefined;
  after: T | undefined;
}

/**
 * One level of a `FairQueue`. It is a linked list, because finding the first member of a `Set` passes over all recently
 * deleted ones.
 */
export class Turns<T extends Place<T>> {
  first: T | undefined;
  private last: T | undefined;
  /**
   * The first member with the status `newcomer`. This pointer only moves towards the end of the list, so it passes each
   * member once.
   */
  private newcomer: T | undefined;
  /** The time that other members have taken since the first member last had a turn. */
  private aheadMs = 0;

  /** A member that is already queued keeps its place. */
  add(member: T, isNewcomer = false): void {
    if (member.status !== 'out') return;
    member.status = isNewcomer ? 'newcomer' : 'queued';
    member.before = this.last;
    if (this.last === undefined) this.first = member;
    else this.last.after = member;
    this.last = member;
    if (isNewcomer) this.newcomer ??= member;
  }

  delete(member: T): void {
    if (member.status === 'out') return;
    member.status = 'out';
    while (this.newcomer !== undefined && this.newcomer.status !== 'newcomer') this.newcomer = this.newcomer.after;
    if (member.before === undefined) this.first = member.after;
    else member.before.after = member.after;
    if (member.after === undefined) this.last = member.before;
    else member.after.before = member.before;
    member.before = member.after = undefined;
  }

  next(): T | undefined {
    return (this.aheadMs < aheadMsMax ? this.newcomer : undefined) ?? this.first;
  }

  endTurn(member: T, tookMs: number): void {
    this.aheadMs = member === this.first ? 0 : this.aheadMs + Math.max(tookMs, turnMsMin);
    this.delete(member);
    this.add(member);
  }
}
