import { assert } from '@kimberlite/base';
import { keyAt, type Memory, type RecordCursor, type RecordSource } from '@kimberlite/language/packed';
import type { Cursor, SortedMap } from '../collections/sorted-map.ts';

/** Makes a value from the record at `at`. */
export type ReadRecord<V> = (memory: Memory, at: number) => V;

/**
 * Reads records as a map of values. A cursor, or a value that refers to its record, is valid until the next write or
 * trim.
 */
export abstract class RecordMap<V> implements SortedMap<V> {
  size: number;
  readonly read: ReadRecord<V>;

  constructor(read: ReadRecord<V>, size: number) {
    this.read = read;
    this.size = size;
  }

  /** The map's records. If both bounds are given, the result need only be correct for the keys from `low` to `high`. */
  abstract records(low?: string, high?: string): RecordSource;

  /**
   * For an old version: how many later writes it has yet to undo, and the memory that it holds for those already
   * undone.
   */
  abstract readonly backlog: { readonly writes: number; readonly overlayBytes: number };

  /** Does part of the work that the next read of an old version needs. Returns true if none is left. */
  abstract catchUp(recordsMax: number): boolean;

  has(key: string): boolean {
    return this.size > 0 && this.records(key, key).find(key) !== null;
  }

  get(key: string): V | undefined {
    if (this.size === 0) return undefined;
    const records = this.records(key, key);
    const memory = records.find(key);
    return memory === null ? undefined : this.read(memory, records.foundAt);
  }

  ascend(from = '', until?: string): Cursor<V> {
    return new ValueCursor(this.records(from, until).seek(from, true, until), this.read);
  }

  descend(before?: string, until?: string): Cursor<V> {
    return new ValueCursor(this.records(until, before).seek(before, false, until), this.read);
  }
}

class ValueCursor<V> implements Cursor<V> {
  key: string | undefined;
  private readonly records: RecordCursor;
  private readonly read: ReadRecord<V>;

  constructor(records: RecordCursor, read: ReadRecord<V>) {
    this.records = records;
    this.read = read;
    this.key = this.currentKey();
  }

  get value(): V {
    const { memory, at } = this.records;
    assert(memory !== null, 'a cursor past the end has no value');
    return this.read(memory, at);
  }

  next(): void {
    this.records.next();
    this.key = this.currentKey();
  }

  private currentKey(): string | undefined {
    const { memory, at } = this.records;
    return memory === null ? undefined : keyAt(memory.data, at);
  }
}
