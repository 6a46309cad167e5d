import { queryMemory } from '@kimberlite/base/internal';

/**
 * Bounds the memory of unfinished runs of live queries. Runs advance in slices, so many can hold partial results at
 * once. While the large ones together exceed `queryMemory.sharedBytes`, only the largest of them advances, so that it
 * finishes and frees its memory. The replica has the same rule for queries.
 *
 * For example, of three runs that hold 60, 50 and 40 MiB, only the first advances. A run below 1 MiB never waits.
 */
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
