import { assert } from '@kimberlite/base';
import type { StoredRow } from '@kimberlite/language';
import { compareKey, isHashedAt, keyAt, type Memory, valueAt } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import { Matcher } from '../../conditions/matcher.ts';
import { anyRow } from '../../conditions/predicate.ts';
import { rowChecks } from '../../rows/row-record.ts';
import type { QueryTable } from '../../state/state.ts';
import { readRowKey } from '../../storage/pages/entry-map.ts';
import { RecordMap } from '../../storage/pages/record-map.ts';
import { bytesPerWork, type Effort, lookupWork } from '../plan/effort.ts';
import type { KeyRange } from '../plan/key-ranges.ts';
import type { Leg, Route } from '../plan/routes.ts';

/** The row that a sink is being offered. */
export interface Offer {
  readonly cells: Cells;
  key(): string;
  row(): StoredRow;
}

/** Receives the matching rows. */
export interface Sink {
  /** The cells that it reads. */
  readonly places: readonly number[];
  /** Whether all further rows are unwanted. Only a route in the sink's order can end early. */
  readonly isSatisfied: (() => boolean) | null;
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
  private matcher: Matcher | null = null;
  /** The current leg's remaining ranges. The next one is last. */
  private ranges: KeyRange[] = [];
  private costMax = 0;
  private isInterruptible = true;
  /** Whether cache misses paused it within a range. The seek that resumes it then counts for no work. */
  private isInterrupted = false;
  /** The current row: a record, or for a table of objects its key and value. */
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
   * Continues until the scan is done, the slice or a limit is used up, or its cost has reached `costMax`. Cache misses can
   * interrupt it too, but only after a row or a range, so that it advances with any cache.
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
    this.ranges = this.route.descending ? [...leg.ranges] : [...leg.ranges].reverse();
    if (this.sink !== null) this.matcher = new Matcher(leg.filter ?? anyRow, this.table, this.sink.places);
  }

  /** Returns the key at which it paused, if it did. */
  private scanRecords(map: RecordMap<unknown>, leg: Leg, { low, high }: KeyRange): string | undefined {
    const { descending } = this.route;
    const isIndex = leg.access.entries !== undefined;
    const rowCost = isIndex ? lookupWork : 1;
    const end = descending ? (low === '' ? undefined : low) : high;
    const cursor = map.records(low, high).seek(descending ? high : low, !descending, end);
    for (let isFirst = true; cursor.memory !== null; isFirst = false, cursor.next()) {
      const { memory, at } = cursor;
      if (end !== undefined && compareKey(memory.data, at, end, 0) < 0 === descending) break;
      if (this.pausesBeforeRow(isFirst)) return keyAt(memory.data, at);
      if (this.sink === null) this.count(rowCost);
      else if (this.endsEarly(this.sink)) break;
      else {
        if (isIndex) this.lookUp(readRowKey(memory, at));
        else this.load(memory, at);
        if (this.offer(this.sink, leg, rowCost)) continue;
        return keyAt(memory.data, at);
      }
    }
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

  private lookUp(key: string): void {
    const records = (this.table.rows as RecordMap<StoredRow>).records(key, key);
    const memory = records.find(key);
    assert(memory !== null, 'an index entry leads to a row');
    this.load(memory, records.foundAt);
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

  /** Returns false if the row is still undecided. */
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
