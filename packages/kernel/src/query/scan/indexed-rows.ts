import { assert } from '@kimberlite/base';
import type { Memory, RecordCursor } from '@kimberlite/language/packed';
import { ByteMap } from '../../storage/pages/byte-map.ts';
import { readRowKey } from '../../storage/pages/entry-map.ts';
import { PageCursor, PageTree } from '../../storage/pages/page-tree.ts';
import type { Page } from '../../storage/pages/page.ts';
import type { RecordMap } from '../../storage/pages/record-map.ts';
import type { RangeEnd } from './range-end.ts';

/** The most rows that are looked up together: about as many CPU cache misses as a processor can have outstanding. */
const batchRowsMax = 24;
/**
 * Rows are fetched in batches only from a table of at least this size. A smaller one mostly stays in the processor's
 * caches.
 */
const batchedBytesMin = 262_144;

/**
 * Finds the rows of successive index entries. They lie all over the table, so most of a lookup is a chain of waits for
 * main memory. It therefore takes each step for several rows before the next, which lets those waits overlap. It is
 * valid as long as its cursor.
 */
export class IndexedRows {
  /** The key and the offset of the row that `next` has found. */
  key = '';
  at = 0;
  private readonly rows: RecordMap<unknown>;
  private readonly cursor: RecordCursor;
  private readonly end: RangeEnd;
  /** The table's pages, for looking up rows in batches. Null if they are looked up one by one. */
  private readonly tree: PageTree | null;
  /** The current batch, and how many of its rows have been returned. */
  private keys: readonly string[] = [];
  private pages: readonly Page[] = [];
  private taken = 0;

  constructor(rows: RecordMap<unknown>, cursor: RecordCursor, end: RangeEnd) {
    const isBatched = rows instanceof ByteMap && rows.liveBytes >= batchedBytesMin && rows.backlog.writes === 0;
    const records = isBatched ? rows.records() : null;
    this.rows = rows;
    this.cursor = cursor;
    this.end = end;
    this.tree = records instanceof PageTree ? records : null;
  }

  /**
   * The row of the cursor's entry. Call it once for each entry. `wanted` estimates the rows that the scan still needs.
   */
  next(wanted: number): Memory {
    const { cursor, tree } = this;
    if (this.taken === this.keys.length) {
      if (tree === null || wanted < 2 || !(cursor instanceof PageCursor))
        return this.find(readRowKey(cursor.memory as Memory, cursor.at));
      this.startBatch(tree, cursor, Math.min(wanted, batchRowsMax));
    }
    const key = this.keys[this.taken] as string;
    // The page stays readable even if another read has evicted it since the batch started.
    const page = this.pages[this.taken++] as Page;
    if (page.isGap) return this.find(key);
    const slot = page.search(key);
    assert(slot >= 0, 'an index entry leads to a row');
    this.key = key;
    this.at = page.offset(slot);
    return page.block;
  }

  private startBatch(tree: PageTree, cursor: PageCursor, count: number): void {
    const memory = cursor.memory as Memory;
    const keys: string[] = [];
    for (let { at } = cursor; keys.length < count && at >= 0 && !this.end.excludes(memory.data, at);) {
      keys.push(readRowKey(memory, at));
      at = cursor.peek(keys.length);
    }
    this.pages = tree.prefetch(keys);
    this.keys = keys;
    this.taken = 0;
  }

  private find(key: string): Memory {
    const records = this.rows.records(key, key);
    const memory = records.find(key);
    assert(memory !== null, 'an index entry leads to a row');
    this.key = key;
    this.at = records.foundAt;
    return memory;
  }
}
