import { SearchDeferred } from '@kimberlite/base';
import type { FollowedRelation, Query } from '@kimberlite/language';
import { charactersExaminedMax, queryReplyBytesMax, rowsExaminedMax } from '@kimberlite/language';
import { GroupRows } from '../../aggregates/group-rows.ts';
import { ShownTimers } from '../../rows/shown-timers.ts';
import { RecordMap } from '../../storage/pages/record-map.ts';
import { segmentReads } from '../../storage/segments/page-cache.ts';
import type { Route } from './routes.ts';

/**
 * A computation that pauses after each slice of work. Pages may be written or evicted during a pause, so no cursor over
 * pages, row view or shared buffer may be kept across a `yield`.
 */
export type Steps<T> = Generator<undefined, T, undefined>;

// Work is counted in units of one row passed in a table scan, which takes about 100 ns. The counts never depend
// on page boundaries, so they are equal on all replicas.

/** Work per slice: about a millisecond. */
export const sliceWork = 8_192;
/** The work that `allowProgress` grants a resumed scan, even if the slice is used up. */
const progressWork = 1_024;
/** Work to find a row by its key. */
export const lookupWork = 12;
/** Bytes of text that count as one unit of work. */
export const bytesPerWork = 16;

/** Cache misses after which a slice outside the log ends early: a few milliseconds on a slow disk. */
export const sliceMissesMax = 8;
/** Cache misses after which a search in the log is worth starting again in slices. */
const deferralMisses = 4 * sliceMissesMax;
/**
 * The work that a cache miss is charged as when time is shared between callers. It is never added to `Effort.work`,
 * because the choice of plan depends on that and must not depend on the cache.
 */
export const missWork = 256;

/**
 * To read its snapshot, a paused query must undo the writes made since. Up to this many are undone as part of a read. A
 * larger backlog gets slices of its own, each of this many writes, which take a few milliseconds. The number is large
 * so that a query can keep up with a busy table.
 */
export const undoneWritesMax = 4_096;
/** Planning below this much work is not reported as rows examined. */
const freePlanningWork = 256;

/** Bytes that one query may hold for its groups, distinct values, sort keys and undone changes. */
export const queryMemoryBytesMax = 134_217_728;

/** What a query does after several cache misses. `defer` throws `SearchDeferred`. */
type AfterMisses = 'continue' | 'pause' | 'defer';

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
  /** The work spent on computed columns, converted to an equivalent number of rows so that `rowsMax` can limit it. */
  computedRows = 0;
  /** The size at which a page ends. A caller that does not send the rows may raise it. */
  pageBytesMax = queryReplyBytesMax;
  /** If the caller sets this list, each relation that the query's `with` follows is added to it. */
  followed: FollowedRelation[] | undefined;
  /** The query and its chosen route, recorded only so that a `Tracer` can report them. */
  query: Query | undefined = undefined;
  route: Route | undefined = undefined;
  /** Limits on each attempt to find the rows. Only a query in the log has them, because it cannot pause. */
  readonly rowsMax: number;
  readonly bytesMax: number;
  readonly isInLog: boolean;
  private readonly afterMisses: AfterMisses;
  private sliceEnd = sliceWork;
  /**
   * The slice is interrupted when `segmentReads.count` reaches `readsEnd`. `wasInterrupted` records that this has
   * happened.
   */
  private readsEnd = Number.POSITIVE_INFINITY;
  private wasInterrupted = false;
  /**
   * The maps that the query reads. `overlayBytes` is the memory taken by a map's undone writes, as far as `memoryBytes`
   * has counted it.
   */
  private readonly maps: { readonly map: RecordMap<unknown>; overlayBytes: number }[] = [];

  constructor(isInLog: boolean, afterMisses: AfterMisses = isInLog ? 'continue' : 'pause') {
    this.afterMisses = afterMisses;
    if (afterMisses === 'defer') this.readsEnd = segmentReads.count + deferralMisses;
    this.isInLog = isInLog;
    this.rowsMax = isInLog ? rowsExaminedMax : Number.POSITIVE_INFINITY;
    this.bytesMax = isInLog ? charactersExaminedMax : Number.POSITIVE_INFINITY;
  }

  /** Whether the computation must yield now. */
  get isDue(): boolean {
    return this.isSpent || this.interrupt();
  }

  /** Whether the slice's work is used up. */
  get isSpent(): boolean {
    return this.work >= this.sliceEnd;
  }

  /**
   * Returns true if the computation must yield because of cache misses. The next slice then continues this one, so that
   * no count depends on the cache. It never yields while over the memory limit: each pause checks that limit, so the
   * cache would decide whether the query fails.
   */
  interrupt(): boolean {
    if (segmentReads.count < this.readsEnd || this.isOverMemory) return false;
    if (this.afterMisses === 'defer') throw new SearchDeferred();
    this.wasInterrupted = true;
    return true;
  }

  /** Lets a paused scan of related rows advance, even if computing its row's columns again has used up the slice. */
  allowProgress(): void {
    if (this.computedRows > 0) this.sliceEnd = Math.max(this.sliceEnd, this.work + progressWork);
  }

  get isOverMemory(): boolean {
    return this.memoryBytes > queryMemoryBytesMax;
  }

  /**
   * Starts the next slice of work. Returns false if the slice was used up undoing writes made since the query's
   * snapshot; the computation must then wait for another slice.
   */
  startSlice(): boolean {
    if (!this.wasInterrupted || this.isSpent) this.sliceEnd = this.work + sliceWork;
    this.wasInterrupted = false;
    if (this.afterMisses === 'pause') this.readsEnd = segmentReads.count + sliceMissesMax;
    for (const { map } of this.maps) if (!this.prepare(map) && !this.isOverMemory) return false;
    return true;
  }

  /**
   * Undoes some of the writes that a map has had since the query's snapshot. Returns true if it is cheap to read now.
   */
  prepare(rows: object): boolean {
    // A query in the log reads the current state, so it has nothing to undo. The cost of undoing differs between
    // replicas, and must not count for it.
    if (this.isInLog) return true;
    const map = rows instanceof GroupRows ? rows.groups : rows instanceof ShownTimers ? rows.stored : rows;
    if (!(map instanceof RecordMap)) return true;
    const { writes } = map.backlog;
    const isReady = writes <= undoneWritesMax || map.catchUp(undoneWritesMax);
    if (!isReady) this.work += undoneWritesMax * lookupWork;
    const { overlayBytes } = map.backlog;
    const known = this.maps.find((each) => each.map === map);
    this.memoryBytes += overlayBytes - (known?.overlayBytes ?? 0);
    if (known === undefined) this.maps.push({ map, overlayBytes });
    else known.overlayBytes = overlayBytes;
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

/** A computation outside the log. If a slice throws `SegmentUnavailable`, the next one starts it again. */
export class SlicedWork<T> {
  /** The work of all slices so far, with their cache misses. */
  work = 0;
  private readonly start: (effort: Effort) => Steps<T>;
  private paused: { readonly effort: Effort; readonly steps: Steps<T> } | null = null;

  constructor(start: (effort: Effort) => Steps<T>) {
    this.start = start;
  }

  get memoryBytes(): number {
    return this.paused?.effort.memoryBytes ?? 0;
  }

  /** Works for about a millisecond. Returns the result once there is one; it must not be called again then. */
  advance(): T | undefined {
    const effort = this.paused?.effort ?? new Effort(false);
    const steps = this.paused?.steps ?? this.start(effort);
    const { work } = effort;
    const reads = segmentReads.count;
    this.paused = null;
    const result = effort.startSlice() ? steps.next().value : undefined;
    this.paused = { effort, steps };
    this.work += effort.work - work + missWork * (segmentReads.count - reads);
    return result;
  }
}
