const firstOf = <T>(set: ReadonlySet<T>): T | undefined => set.values().next().value;

/** A round-robin queue that can also serve its newcomers ahead of the members that have had a turn. */
export class Turns<T> {
  private readonly all = new Set<T>();
  private readonly newcomers = new Set<T>();

  get size(): number {
    return this.all.size;
  }

  /** A member that is already queued keeps its place. */
  add(member: T, isNew = false): void {
    this.all.add(member);
    if (isNew) this.newcomers.add(member);
  }

  /** Removes and returns the next member. The queue must not be empty. */
  take(prefersNew: boolean): T {
    const member = (prefersNew ? firstOf(this.newcomers) : undefined) ?? (firstOf(this.all) as T);
    this.all.delete(member);
    this.newcomers.delete(member);
    return member;
  }
}
