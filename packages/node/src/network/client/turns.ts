/** The time that newcomers may take ahead of their turn, before the member that has waited longest gets one. */
const aheadMsMax = 1;
/** The least that a turn counts for, so that very short ones are bounded too. */
const turnMsMin = 1 / 64;

/** A set whose oldest member is cheap to find. A new iterator would pass over the slots of all recently deleted members. */
class Queue<T> {
  private readonly members = new Set<T>();
  private iterator: Iterator<T> | undefined;
  private head: T | undefined;

  get size(): number {
    return this.members.size;
  }

  get first(): T | undefined {
    if (this.members.size === 0) return undefined;
    this.iterator ??= this.members.values();
    this.head ??= this.iterator.next().value;
    return this.head;
  }

  add(member: T): void {
    this.members.add(member);
  }

  delete(member: T): void {
    this.members.delete(member);
    if (member === this.head) this.head = undefined;
    if (this.members.size === 0) this.iterator = undefined;
  }
}

/**
 * A round-robin queue that serves newcomers first, for about half of the time. A round of the members with a backlog can take many
 * event-loop iterations, and on a busy node each is long.
 */
export class Turns<T> {
  private readonly all = new Queue<T>();
  private readonly newcomers = new Queue<T>();
  /** The time that newcomers have taken since the oldest member's last turn. Null if the latest turn was the oldest member's. */
  private aheadMs: number | null = null;

  get size(): number {
    return this.all.size;
  }

  /** A member that is already queued keeps its place. */
  add(member: T, isNew = false): void {
    this.all.add(member);
    if (isNew) this.newcomers.add(member);
  }

  /** Removes and returns the next member. The queue must not be empty. */
  take(): T {
    const oldest = this.all.first as T;
    const aheadMs = this.aheadMs ?? 0;
    const member = (aheadMs < aheadMsMax ? this.newcomers.first : undefined) ?? oldest;
    this.aheadMs = member === oldest ? null : aheadMs;
    this.all.delete(member);
    this.newcomers.delete(member);
    return member;
  }

  /** Counts the time of the latest turn. */
  charge(tookMs: number): void {
    if (this.aheadMs !== null) this.aheadMs += Math.max(tookMs, turnMsMin);
  }
}
