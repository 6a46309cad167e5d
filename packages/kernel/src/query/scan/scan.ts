import type { StoredRow } from '@kimberlite/language';
import { isHashedAt, keyAt, type Memory, valueAt } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import { Matcher } from '../../conditions/matcher.ts';
import { anyRow } from '../../conditions/predicate.ts';
import { rowChecks } from '../../rows/row-record.ts';
import type { QueryTable } from '../../state/state.ts';
import { RecordMap } from '../../storage/pages/record-map.ts';
import { bytesPerWork, type Effort, lookupWork } from '../plan/effort.ts';
import type { KeyRange } from '../plan/key-ranges.ts';
import type { Leg, Route } from '../plan/routes.ts';
import { IndexedRows } from './indexed-rows.ts';
import { RangeEnd } from './range-end.ts';

/** The row that a sink is being offered. */
export interface Offer {
  readonly cells: Cells;
  key(): string;
  row(): StoredRow;
}

/**
 * A receiver of whole rows. A scan without a filter can add rows to it without locating their cells, which is faster
 * than `Sink.take`.
 */
export interface RowList {
  /** The keys of the rows that it has taken. Without `needsAllKeys`, a scan may leave out all but the last. */
  readonly keys: string[];
  readonly needsAllKeys: boolean;
  /** The most rows that it can still take. */
  readonly rowsLeft: number;
  /** Returns false if the row does not fit. */
  add(row: StoredRow): boolean;
}

/** Receives the matching rows. */
export interface Sink {
  /** The cells that it reads. */
  readonly places: readonly number[];
  /**
   * Tells the scan that no further row is needed, as when a page is full. Null if the sink needs every row, as when it
   * must sort rows that the scan visits in another order.
   */
  readonly isSatisfied: (() => boolean) | null;
  /** If set, a scan without a filter may add rows to this list instead of calling `take`. */
  readonly list?: RowList | undefined;
  take(offer: Offer): void;
}

/** Index entries that are counted per unit of work. */
export const entriesPerWork = 4;

/** Offers the rows of a route to a sink, or without one only counts its keys. It can pause before any row. */
export class Scan implements Offer {
  isDone = false;
  /** Rows examined or counted, and the work of reaching them. */
  examined = 0;
  cost = 0;
  /** Bytes of text compared or decoded. */
  bytesRead = 0;
  private readonly table: QueryTable;
  private readonly route: Route;
  private readonly sink: Sink | null;
  private readonly effort: Effort;
  private legIndex = -1;
  /**
   * The current part of the route either tests its rows with `matcher` or adds them straight to `list`. It uses neither
   * if it only counts keys.
   */
  private matcher: Matcher | null = null;
  private list: RowList | undefined = undefined;
  /** The current leg's remaining ranges. The next one is last. */
  private ranges: KeyRange[] = [];
  private costMax = 0;
  private isInterruptible = true;
  /** Whether cache misses paused it within a range. The seek that resumes it then counts for no work. */
  private isInterrupted = false;
  /**
   * The current row: a packed record at `at` in `memory`, or its key and value in `object` if the table's rows are not
   * packed.
   */
  private memory: Memory | null = null;
  private at = 0;
  private object: readonly [string, StoredRow] | null = null;

  constructor(table: QueryTable, route: Route, sink: Sink | null, effort: Effort) {
    this.table = table;
    this.route = route;
    this.sink = sink;
    this.effort = effort;
  }

  get cells(): Cells {
    return (this.matcher as Matcher).cells;
  }

  key(): string {
    return this.object?.[0] ?? keyAt((this.memory as Memory).data, this.at);
  }

  row(): StoredRow {
    return this.object?.[1] ?? (this.table.rows as RecordMap<StoredRow>).read(this.memory as Memory, this.at);
  }

  get isOverLimit(): boolean {
    return this.examined > this.effort.rowsMax || this.bytesRead > this.effort.bytesMax;
  }

  /**
   * Continues until the scan is done, the slice or a limit is used up, or its cost has reached `costMax`. Cache misses
   * can interrupt it too, but only after it has finished a row or a range, so that it makes progress however small the
   * cache is.
   */
  advance(costMax: number, isInterruptible = true): void {
    this.isInterruptible = isInterruptible;
    this.costMax = costMax;
    while (!this.isDone && !this.mustPause()) {
      if (this.ranges.length === 0) {
        this.startLeg();
        continue;
      }
      const leg = this.route.legs[this.legIndex] as Leg;
      const map = leg.access.entries ?? this.table.rows;
      if (!this.effort.prepare(map) || (this.sink !== null && !this.effort.prepare(this.table.rows))) return;
      const range = this.ranges.pop() as KeyRange;
      if (!this.isInterrupted) this.effort.work += lookupWork;
      this.isInterrupted = false;
      const next = map instanceof RecordMap ? this.scanRecords(map, leg, range) : this.scanObjects(leg, range);
      if (next !== undefined)
        this.ranges.push(this.route.descending ? { low: range.low, high: `${next}\u0000` } : { ...range, low: next });
      if (isInterruptible && this.ranges.length > 0 && this.effort.interrupt()) return;
    }
  }

  /** Starts again with another range, and with its counts at 0. The route must have one leg. */
  restart(range: KeyRange): this {
    if (this.legIndex < 0) this.startLeg();
    this.legIndex = 0;
    this.ranges = [range];
    this.isDone = false;
    this.examined = 0;
    this.cost = 0;
    this.bytesRead = 0;
    return this;
  }

  private mustPause(): boolean {
    return this.effort.isSpent || this.cost >= this.costMax || this.isOverLimit;
  }

  private pausesBeforeRow(isFirst: boolean): boolean {
    if (this.mustPause()) return true;
    if (isFirst || !this.isInterruptible || !this.effort.interrupt()) return false;
    this.isInterrupted = true;
    return true;
  }

  private startLeg(): void {
    const leg = this.route.legs[++this.legIndex];
    this.isDone = leg === undefined;
    if (leg === undefined) return;
    this.ranges = this.route.descending || leg.ranges.length < 2 ? leg.ranges.slice() : leg.ranges.toReversed();
    const { sink, table } = this;
    this.list = leg.filter === null && table.rows instanceof RecordMap ? sink?.list : undefined;
    if (sink !== null && this.list === undefined) this.matcher = new Matcher(leg.filter ?? anyRow, table, sink.places);
  }

  /** Returns the key at which it paused, if it did. */
  private scanRecords(map: RecordMap<unknown>, leg: Leg, range: KeyRange): string | undefined {
    const { sink, list } = this;
    const { descending } = this.route;
    const { low, high } = range;
    if (range.isOneKey && sink !== null && list !== undefined) return this.listRecord(map, sink, list, low);
    const isIndex = leg.access.entries !== undefined;
    const rowCost = isIndex ? lookupWork : 1;
    const end = new RangeEnd(range, descending);
    const cursor = map.records(low, high).seek(descending ? high : low, !descending, end.key);
    const indexed =
      isIndex && sink !== null ? new IndexedRows(this.table.rows as RecordMap<StoredRow>, cursor, end) : null;
    let isPaused = false;
    let lastListed: Memory | null = null;
    let lastListedAt = 0;
    for (let isFirst = true; cursor.memory !== null; isFirst = false, cursor.next()) {
      if (end.excludes(cursor.memory.data, cursor.at)) break;
      isPaused = this.pausesBeforeRow(isFirst);
      if (isPaused || (sink !== null && this.endsEarly(sink))) break;
      if (sink === null) {
        this.count(rowCost);
        continue;
      }
      // A sink other than a list can end the scan at any row, so read ahead only as many rows as have been examined so
      // far.
      const memory = indexed === null ? cursor.memory : indexed.next(list?.rowsLeft ?? this.examined);
      const at = indexed === null ? cursor.at : indexed.at;
      if (list === undefined) {
        this.load(memory, at);
        isPaused = !this.offer(sink, leg, rowCost);
        if (isPaused) break;
      } else if (this.append(list, memory, at, rowCost)) {
        if (list.needsAllKeys) list.keys.push(indexed?.key ?? keyAt(memory.data, at));
        else lastListed = memory;
        lastListedAt = at;
      }
    }
    if (lastListed !== null) list?.keys.push(keyAt(lastListed.data, lastListedAt));
    return isPaused ? keyAt((cursor.memory as Memory).data, cursor.at) : undefined;
  }

  /** Does what `scanRecords` would do with a range of one key, without a cursor. */
  private listRecord(map: RecordMap<unknown>, sink: Sink, list: RowList, key: string): string | undefined {
    const records = map.records(key, key);
    const memory = records.find(key);
    if (memory === null) return undefined;
    if (this.mustPause()) return key;
    if (!this.endsEarly(sink) && this.append(list, memory, records.foundAt, 1)) list.keys.push(key);
    return undefined;
  }

  private scanObjects(leg: Leg, { low, high }: KeyRange): string | undefined {
    const { descending } = this.route;
    const { rows } = this.table;
    const at = descending ? rows.descend(high, low) : rows.ascend(low, high);
    for (let isFirst = true; at.key !== undefined; isFirst = false, at.next()) {
      if (descending ? at.key < low : high !== undefined && at.key >= high) break;
      if (this.pausesBeforeRow(isFirst)) return at.key;
      if (this.sink === null) this.count(1);
      else {
        this.object = [at.key, at.value];
        this.cells.load(this.object[1]);
        this.effort.work += lookupWork;
        if (this.endsEarly(this.sink) || !this.offer(this.sink, leg, 1)) break;
      }
    }
    return undefined;
  }

  private count(rowCost: number): void {
    this.examined += 1;
    this.cost += rowCost;
    if (this.examined % entriesPerWork === 0) this.effort.work += 1;
  }

  /** Counts the same work as `offer`. Returns whether the list has taken the row. */
  private append(list: RowList, memory: Memory, at: number, rowCost: number): boolean {
    const { effort } = this;
    this.examined += 1;
    this.cost += rowCost;
    effort.work += rowCost;
    if (effort.relatedRows !== 0) this.countRelated();
    return list.add((this.table.rows as RecordMap<StoredRow>).read(memory, at));
  }

  private load(memory: Memory, at: number): void {
    if (this.memory !== memory) this.memory = memory;
    this.at = at;
    if (rowChecks.isOn && rowChecks.bytesLeft >= 0) (this.table.rows as RecordMap<StoredRow>).read(memory, at);
    // In a table's past, a record without a hash refers to a row in the change log.
    if (isHashedAt(memory.data, at)) this.cells.loadValue(memory, valueAt(memory.data, at));
    else this.cells.load(this.row());
  }

  private endsEarly(sink: Sink): boolean {
    return (this.isDone = sink.isSatisfied?.() === true);
  }

  /** Returns false if the scan must pause and offer this row again. */
  private offer(sink: Sink, { filter }: Leg, rowCost: number): boolean {
    const matcher = this.matcher as Matcher;
    const { cells } = matcher;
    const { effort } = this;
    this.examined += 1;
    this.cost += rowCost;
    effort.work += rowCost + matcher.extraWork;
    if (filter === null || (matcher.matchesLoaded() && !effort.isWaiting)) sink.take(this);
    if (cells.bytesRead > 0) {
      this.bytesRead += cells.bytesRead;
      effort.work += Math.floor(cells.bytesRead / bytesPerWork);
      cells.bytesRead = 0;
    }
    return (effort.relatedRows === 0 && !effort.isWaiting) || this.countRelated();
  }

  /**
   * Charges the related rows that the current row's test has read to this scan. Returns false if that test has paused,
   * so the row must be offered again.
   */
  private countRelated(): boolean {
    const { effort } = this;
    const { relatedRows, isWaiting } = effort;
    this.examined += relatedRows - (isWaiting ? 1 : 0);
    this.cost += relatedRows * lookupWork;
    effort.relatedRows = 0;
    effort.isWaiting = false;
    return !isWaiting;
  }
}
