/** The time that newcomers may take ahead of their turn, before the member that has waited longest gets one. */
const aheadMsMax = 1;
/** The least that a turn counts for, so that very short ones are bounded too. */
const turnMsMin = 1 / 64;

const firstOf = <T>(set: ReadonlySet<T>): T | undefined => set.values().next().value;

/**
 * A round-robin queue that serves newcomers first, for about half of the time. A round of the members with a backlog can take many
 * event-loop iterations, and on a busy node each is long.
 */
export class Turns<T> {
  private readonly all = new Set<T>();
  private readonly newcomers = new Set<T>();
  /** Since the last regular turn. Null if that was the latest. */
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
    const oldest = firstOf(this.all) as T;
    const aheadMs = this.aheadMs ?? 0;
    const member = (aheadMs < aheadMsMax ? firstOf(this.newcomers) : undefined) ?? oldest;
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
