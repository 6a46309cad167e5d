import { charactersExaminedMax, rowsExaminedMax } from '../limits.ts';

/**
 * A computation that pauses after each slice of work. Writes may happen during a pause, so no cursor over pages, row view
 * or shared buffer may be kept across a `yield`.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

// Work is counted in units of one row passed in a table scan, which takes some tens of nanoseconds. The counts never depend
// on page boundaries, so they are equal on all replicas.

/** Work per slice: about half a millisecond. */
export const sliceWork = 8_192;
/** Work to find a row by its key. */
export const lookupWork = 12;
/** Bytes of text that count as one unit of work. */
export const bytesPerWork = 16;

/** Bytes that one query may hold for its groups, distinct values, sort keys and undone changes. */
export const queryMemoryBytesMax = 134_217_728;

/** What one query has used, and may use. */
export class Effort {
  work = 0;
  memoryBytes = 0;
  /** Rows and changes examined, as `explain` reports them. */
  examined = 0;
  /** Limits on each attempt to find the rows. Only a query in the log has them, because it cannot pause. */
  readonly rowsMax: number;
  readonly bytesMax: number;
  private sliceEnd = sliceWork;

  constructor(isInLog: boolean) {
    this.rowsMax = isInLog ? rowsExaminedMax : Number.POSITIVE_INFINITY;
    this.bytesMax = isInLog ? charactersExaminedMax : Number.POSITIVE_INFINITY;
  }

  /** Whether the computation must yield now. */
  get isDue(): boolean {
    return this.work >= this.sliceEnd;
  }

  get isOverMemory(): boolean {
    return this.memoryBytes > queryMemoryBytesMax;
  }

  startSlice(): void {
    this.sliceEnd = this.work + sliceWork;
  }
}

/** Runs a computation to its end without pausing. */
export function finish<T>(steps: Steps<T>, effort: Effort): T {
  for (;;) {
    effort.startSlice();
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
