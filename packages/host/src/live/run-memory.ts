import { queryMemory } from '@kimberlite/base/internal';

/** Bounds the memory of unfinished runs, by the rule that the replica has for queries. */
export class RunMemory<Run> {
  private readonly large = new Map<Run, number>();

  /** Call it after each slice of a run, and with 0 at its end. */
  note(run: Run, bytes: number): void {
    if (bytes >= queryMemory.smallBytes) this.large.set(run, bytes);
    else this.large.delete(run);
  }

  mayAdvance(run: Run): boolean {
    const own = this.large.get(run);
    if (own === undefined) return true;
    let [total, largest] = [0, 0];
    for (const bytes of this.large.values()) [total, largest] = [total + bytes, Math.max(largest, bytes)];
    return total <= queryMemory.sharedBytes || own === largest;
  }
}
