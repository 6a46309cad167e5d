import type { Column, StoredRow } from '@kimberlite/language';
import { packedKeyPart } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import { type Comparable, compareValues } from '../../conditions/comparable.ts';
import type { Effort, Steps } from '../plan/effort.ts';
import { Page } from '../plan/page.ts';
import type { Prepared } from '../plan/prepare-query.ts';
import type { After, Order } from '../plan/routes.ts';
import type { Offer, RowList, Sink } from './scan.ts';

/** Work to add a row to the heap or take it out, and to build one row of the answer apart from its bytes. */
export const heapWork = 16;
const rowWork = 24;
/** Bytes of the answer that are built and encoded per unit of work. */
const answerBytesPerWork = 4;
/** Memory of a heap entry, and of each of its values apart from text. */
const entryBytes = 96;
const valueBytes = 24;

interface Entry {
  readonly key: string;
  readonly values: readonly Comparable[];
  readonly bytes: number;
}

export function afterOf({ table, order, after }: Prepared): After | undefined {
  if (after === undefined) return undefined;
  const parts = new Map<number, string>();
  table.keyPlaces.forEach((place, i) => parts.set(place, after.key[i] as string));
  order.forEach(({ place }, i) => parts.set(place, after.order[i] as string));
  return parts;
}

/**
 * Fetches a row whose computed columns may count related rows. Counting can pause, so it yields and fetches again until
 * the counts are complete.
 */
export function* awaitRow(fetch: (key: string) => StoredRow, key: string, effort: Effort): Steps<StoredRow> {
  for (;;) {
    if (effort.isWaiting) {
      effort.isWaiting = false;
      yield;
    }
    const row = fetch(key);
    if (!effort.isWaiting) return row;
  }
}

/**
 * Collects one page. Rows that do not arrive in order go through a heap that keeps the first `offset + limit` of them.
 */
export class Selection implements Sink, RowList {
  readonly places: readonly number[];
  readonly isSatisfied: (() => boolean) | null;
  readonly page: Page;
  readonly list: RowList | undefined;
  readonly needsAllKeys: boolean;
  /** Whether rows may follow the page. */
  hasMore = false;
  keys: string[] = [];
  private readonly prepared: Prepared;
  private readonly order: readonly Order[];
  private readonly effort: Effort;
  private readonly orderedColumns: number;
  /**
   * Whether the scan has reached a row that sorts after the full heap. Only a matching row sets it: if the filter fixes
   * a sort column, other rows need not arrive in order.
   */
  private hasPassedHeap = false;
  private after: After | undefined;
  /** The memory of the entries that `finish` has taken from the heap. */
  private sortedBytes = 0;
  /** The best rows so far, as a heap whose root is the row that sorts last. Null if the rows arrive in order. */
  private readonly heap: Entry[] | null;
  private readonly heapMax: number;
  /** How many rows have been skipped for `offset`, if the rows arrive in order. */
  private skipped = 0;

  /** The rows arrive sorted by the first `orderedColumns` of `totalOrder`. */
  constructor(prepared: Prepared, orderedColumns: number, effort: Effort) {
    this.prepared = prepared;
    this.order = prepared.totalOrder;
    this.effort = effort;
    this.after = afterOf(prepared);
    this.page = new Page(prepared, effort.pageBytesMax);
    this.heapMax = prepared.offset + prepared.limit;
    this.heap = orderedColumns === this.order.length ? null : [];
    this.places = this.heap === null && this.after === undefined ? [] : this.order.map(({ place }) => place);
    this.orderedColumns = orderedColumns;
    this.list = this.heap === null && this.after === undefined && prepared.offset === 0 ? this : undefined;
    this.needsAllKeys = prepared.query.with !== undefined;
    const isSatisfied = (): boolean => {
      const isPast = this.heap === null ? this.page.isFull : this.hasPassedHeap;
      this.hasMore ||= isPast;
      return isPast;
    };
    this.isSatisfied = orderedColumns > 0 ? isSatisfied : null;
  }

  take(offer: Offer): void {
    const { cells } = offer;
    if (this.isBeyondHeap(cells, this.order.length)) {
      this.hasMore = true;
      this.hasPassedHeap = this.isBeyondHeap(cells, this.orderedColumns);
    } else if (this.after !== undefined && !this.follows(cells, this.after)) return;
    else if (this.heap !== null) this.push(this.heap, offer);
    else if (this.skipped < this.prepared.offset) this.skipped += 1;
    else {
      this.after = undefined;
      const row = offer.row();
      if (!this.effort.isWaiting) this.show(offer.key(), row);
    }
  }

  get rowsLeft(): number {
    return this.page.rowsLeft;
  }

  /** Whether the page is empty until `finish` has run. */
  get needsSorting(): boolean {
    return this.heap !== null;
  }

  /** Sorts the heap into the page. `fetch` returns the row of an offered key. */
  *finish(fetch: (key: string) => StoredRow): Steps<void> {
    const { heap, effort } = this;
    if (heap === null) return;
    const keys: string[] = [];
    for (let last = heap.pop(); last !== undefined; last = heap.pop()) {
      const { key, bytes } = heap[0] ?? last;
      if (heap.length < this.prepared.offset) {
        // The remaining rows fall within the offset, so they are dropped without sorting.
        this.sortedBytes += last.bytes;
        continue;
      }
      keys.push(key);
      this.sortedBytes += bytes;
      if (heap.length > 0) this.sink(heap, last);
      effort.work += heapWork;
      if (effort.isDue) yield;
    }
    for (const key of keys.reverse()) {
      const row = fetch(key);
      if (!this.show(key, effort.isWaiting ? yield* awaitRow(fetch, key, effort) : row)) return;
      if (effort.isDue) yield;
    }
  }

  /** Starts an empty page, after `finish`. */
  restart(): void {
    this.page.restart();
    this.keys = [];
    this.skipped = 0;
    this.hasMore = false;
    this.hasPassedHeap = false;
    this.effort.memoryBytes -= this.sortedBytes;
    this.sortedBytes = 0;
  }

  add(row: StoredRow): boolean {
    const { page } = this;
    const { bytes } = page;
    const fits = page.add(row);
    this.effort.work += rowWork + Math.floor((page.bytes - bytes) / answerBytesPerWork);
    if (!fits) this.hasMore = true;
    return fits;
  }

  private show(key: string, row: StoredRow): boolean {
    const fits = this.add(row);
    if (fits) this.keys.push(key);
    return fits;
  }

  /** Whether the heap is full, and the row's first `columns` sort after those of all its entries. */
  private isBeyondHeap(cells: Cells, columns: number): boolean {
    const { heap, order } = this;
    if (heap === null || heap.length < this.heapMax) return false;
    const { values } = heap[0] as Entry;
    for (let i = 0; i < columns; i++) {
      const { place, descending } = order[i] as Order;
      const difference = cells.compare(place, values[i] as Comparable);
      if (difference !== 0) return difference < 0 === descending;
    }
    return false;
  }

  private follows(cells: Cells, after: After): boolean {
    for (const { place, descending } of this.order) {
      const column = this.prepared.table.columns[place] as Column;
      const part = packedKeyPart(column, cells.memory, cells.offsets[place] as number);
      const last = after.get(place) as string;
      cells.bytesRead += part.length;
      this.effort.work += 2;
      if (part !== last) return part < last === descending;
    }
    return false;
  }

  private isLater(a: Entry, b: Entry): boolean {
    const { order } = this;
    for (let i = 0; i < order.length; i++) {
      const difference = compareValues(a.values[i] as Comparable, b.values[i] as Comparable);
      if (difference !== 0) return difference < 0 === (order[i] as Order).descending;
    }
    return false;
  }

  private push(heap: Entry[], offer: Offer): void {
    const { cells } = offer;
    const { bytesRead } = cells;
    const key = offer.key();
    const values = this.order.map(({ place }) => cells.comparable(place));
    const entry = {
      key,
      values,
      bytes: entryBytes + key.length + valueBytes * values.length + cells.bytesRead - bytesRead,
    };
    this.effort.work += heapWork;
    this.effort.memoryBytes += entry.bytes;
    if (heap.length === this.heapMax) {
      this.hasMore = true;
      this.effort.memoryBytes -= (heap[0] as Entry).bytes;
      return this.sink(heap, entry);
    }
    let at = heap.length;
    for (let parent = (at - 1) >> 1; at > 0 && this.isLater(entry, heap[parent] as Entry); parent = (at - 1) >> 1) {
      heap[at] = heap[parent] as Entry;
      at = parent;
    }
    heap[at] = entry;
  }

  /** Replaces the heap's first entry. */
  private sink(heap: Entry[], entry: Entry): void {
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && this.isLater(heap[child + 1] as Entry, heap[child] as Entry)) child += 1;
      if (!this.isLater(heap[child] as Entry, entry)) break;
      heap[at] = heap[child] as Entry;
      at = child;
    }
    heap[at] = entry;
  }
}
