import { charactersExaminedMax, rowsExaminedMax } from '../limits.ts';
import { RecordMap } from '../pages/record-map.ts';
import type { FollowedRelation } from './query-types.ts';

/**
 * A computation that pauses after each slice of work. Writes may happen during a pause, so no cursor over pages, row view
 * or shared buffer may be kept across a `yield`.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

// Work is counted in units of one row passed in a table scan, which takes about 100 ns. The counts never depend
// on page boundaries, so they are equal on all replicas.

/** Work per slice: about a millisecond. */
export const sliceWork = 8_192;
/** Work to find a row by its key. */
export const lookupWork = 12;
/** Bytes of text that count as one unit of work. */
export const bytesPerWork = 16;

/**
 * Later writes that a read may undo in passing, and that a slice undoes if there are more: a few milliseconds. It is large so
 * that a query can keep up with a busy table.
 */
export const undoneWritesMax = 4_096;
/** Planning below this much work is not reported as rows examined. */
const freePlanningWork = 256;

/** Bytes that one query may hold for its groups, distinct values, sort keys and undone changes. */
export const queryMemoryBytesMax = 134_217_728;

/** What one query has used, and may use. */
export class Effort {
  work = 0;
  memoryBytes = 0;
  /** Rows and changes examined, as `explain` reports them. */
  examined = 0;
  /** Bytes of text compared or decoded. */
  bytesRead = 0;
  /** The part of `memoryBytes` that caches of related rows hold. */
  cacheBytes = 0;
  /** Related rows that were read for the current row. Its scan then counts them as examined. */
  relatedRows = 0;
  /** Set if the current row's test has paused among its related rows. Its scan must offer that row again. */
  isWaiting = false;
  /** If the caller sets it, it receives the levels of the query's `with`. */
  followed: FollowedRelation[] | undefined;
  /** Limits on each attempt to find the rows. Only a query in the log has them, because it cannot pause. */
  readonly rowsMax: number;
  readonly bytesMax: number;
  readonly isInLog: boolean;
  private sliceEnd = sliceWork;
  /** The maps that it reads, with the bytes of their overlays that `memoryBytes` includes. */
  private readonly maps = new Map<RecordMap<unknown>, number>();

  constructor(isInLog: boolean) {
    this.isInLog = isInLog;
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

  /** Returns false if the slice went into undoing later writes, and the computation must not continue yet. */
  startSlice(): boolean {
    this.sliceEnd = this.work + sliceWork;
    for (const map of this.maps.keys()) if (!this.prepare(map) && !this.isOverMemory) return false;
    return true;
  }

  /** Undoes some of the writes that a map has had since the capture. Returns true if it is cheap to read now. */
  prepare(map: object): boolean {
    // A query in the log reads the current state. The cost of reading earlier states differs between replicas.
    if (this.isInLog || !(map instanceof RecordMap)) return true;
    const { writes } = map.backlog;
    const isReady = writes <= undoneWritesMax || map.catchUp(undoneWritesMax);
    if (!isReady) this.work += undoneWritesMax * lookupWork;
    const { overlayBytes } = map.backlog;
    this.memoryBytes += overlayBytes - (this.maps.get(map) ?? 0);
    this.maps.set(map, overlayBytes);
    return isReady;
  }

  /** Continues a computation for about this much work. Returns its result, or undefined if it has none yet. */
  *spend<T>(steps: Steps<T>, work: number): Steps<T | undefined> {
    const end = this.work + work;
    for (;;) {
      const { sliceEnd } = this;
      this.sliceEnd = Math.min(sliceEnd, end);
      const step = steps.next();
      this.sliceEnd = sliceEnd;
      if (step.done === true) return step.value;
      if (this.isDue) yield;
      if (this.work >= end) return undefined;
    }
  }

  /** In the log, costly planning counts as rows examined, so that the limits of an op cover it. */
  chargePlanning(work: number): void {
    this.work += work;
    if (this.isInLog && work > freePlanningWork) this.examined += work;
  }
}

/** Runs a computation to its end without pausing. */
export function finish<T>(steps: Steps<T>, effort: Effort): T {
  for (;;) {
    if (!effort.startSlice()) continue;
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}
