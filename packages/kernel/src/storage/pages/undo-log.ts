import {
  copyAsAbsent,
  copyRange,
  hashBytes,
  isHashedAt,
  PackedWriter,
  recordBytes,
  valueAt,
  valueEnd,
  valueLengthBytes,
  writeSlackBytes,
} from '@kimberlite/language/packed';
import { logBlockBytes } from './block.ts';
import type { PageTree, RecordAt } from './page-tree.ts';
import { restoreRow } from './row-difference.ts';

// What each write replaced in a tree, oldest first. The log holds only its newest span and spans link forwards, so a
// buffer is freed once no old version needs it.
//
// When a row is updated, the tenant's history has just stored the old row, in bytes that never change. For a large row,
// this log therefore saves only a reference: a record with the row's key and hash, whose value is the offset of its
// difference in a block of history. The changed bytes alone would not do, because undoing a write must not have to load
// the rest of the row from an evicted page.

const bufferBytesMin = 1_024;
/**
 * The log's newest buffer, and the block of history that it refers to, are each kept to about this fraction of the
 * tree's size, because no budget counts them.
 */
const keptShare = 1 / 32;
/** The shortest record that is referenced instead of copied. A shorter one is as cheap to copy. */
const referencedBytesMin = 256;
/**
 * The length of the value of a record that refers to history. It tells such a record from a copied row, whose value
 * starts with an 8-byte version.
 */
const referenceBytes = 4;

/** Consecutive records in one buffer. */
interface Span {
  readonly data: DataView;
  readonly sizeBytes: number;
  readonly from: number;
  to: number;
  /** The block that its references point into. */
  readonly history: DataView | null;
  next: Span | null;
}

const newSpan = (data: DataView, from: number, history: DataView | null): Span => ({
  data,
  sizeBytes: data.byteLength,
  from,
  to: from,
  history,
  next: null,
});

const noBuffer: DataView = /* @__PURE__ */ new DataView(new ArrayBuffer(0));

/**
 * An entry of the undo log: a copy of the replaced record, or a reference to it in `history`. Only its key can be read
 * directly; `wholeRecord` gives the rest.
 */
export interface SavedRecord extends RecordAt {
  readonly history: DataView | null;
}

const whole = /* @__PURE__ */ new PackedWriter();

/** The record that was replaced. It is valid until the next call. */
export function wholeRecord(saved: SavedRecord): RecordAt {
  const { data, at, history } = saved;
  const from = valueAt(data, at);
  const to = valueEnd(data, at);
  if (history === null || !isHashedAt(data, at) || to - from !== referenceBytes) return saved;
  const row = restoreRow(history, data.getInt32(from), 0);
  whole.reset().range(data, at, from - valueLengthBytes);
  whole.range(row.memory.data, row.from - valueLengthBytes, row.to);
  whole.range(data, to, to + hashBytes);
  return { data: whole.data, at: 0 };
}

/** A reader's position in an undo log. */
export class UndoReader implements SavedRecord {
  data: DataView;
  /** The offset of the record that `next` moved to. */
  at = 0;
  private span: Span;
  private end: number;

  constructor(span: Span) {
    this.span = span;
    this.data = span.data;
    this.end = span.to;
  }

  get history(): DataView | null {
    return this.span.history;
  }

  /** Another reader from the same position. */
  copy(): UndoReader {
    const copy = new UndoReader(this.span);
    copy.end = this.end;
    return copy;
  }

  /** Moves to the next record. Returns false if there is none yet. */
  next(): boolean {
    while (this.end === this.span.to) {
      if (this.span.next === null) return false;
      this.span = this.span.next;
      this.data = this.span.data;
      this.end = this.span.from;
    }
    this.at = this.end;
    this.end += recordBytes(this.data, this.at);
    return true;
  }
}

export class UndoLog {
  records = 0;
  /** The memory that it has kept alive, including blocks of history. */
  bytes = 0;
  private tail = newSpan(noBuffer, 0, null);
  /** The block of history that got the last wide row, and the bytes of this log's wide rows in it. */
  private lastHistory = noBuffer;
  private bytesInHistory = 0;

  /** A reader of everything that is saved from now on. */
  reader(): UndoReader {
    return new UndoReader(this.tail);
  }

  /** Saves the key's record before a write to the tree. Returns false if it has none. */
  save(tree: PageTree, key: string, difference?: RecordAt): boolean {
    const source = tree.find(key)?.data;
    if (source === undefined) return false;
    const from = tree.foundAt;
    const sizeBytes = recordBytes(source, from);
    if (
      difference !== undefined &&
      sizeBytes >= referencedBytesMin &&
      this.refersTo(tree, difference.data, sizeBytes)
    ) {
      this.saveReference(tree, source, from, difference.at);
    } else {
      const { data, to } = this.reserve(tree, sizeBytes);
      copyRange(data, to - sizeBytes, source, from, sizeBytes);
    }
    return true;
  }

  /** Saves that the tree did not have the key of the record at `from`. */
  saveAbsent(tree: PageTree, source: DataView, from: number): void {
    const sizeBytes = valueAt(source, from) - from;
    const { data, to } = this.reserve(tree, sizeBytes);
    copyAsAbsent(data, to - sizeBytes, source, from);
  }

  /** Drops the newest buffer, so that a map which is no longer written keeps none. */
  shrink(): void {
    if (this.tail.sizeBytes > 0 || this.tail.history !== null) this.extend(noBuffer, 0, null);
    this.lastHistory = noBuffer;
  }

  /**
   * Whether to save a large row as a reference into this block of history, instead of a copy. A reference keeps the
   * whole block in memory, so references are used only if this log's rows filled half of the previous block. Each call
   * adds the row to that count.
   */
  private refersTo(tree: PageTree, history: DataView, rowBytes: number): boolean {
    if (history !== this.lastHistory) {
      if (history.byteLength > tree.liveBytes * keptShare) return false;
      const halfBytes = history.byteLength >> 1;
      const spareBytes = this.bytesInHistory - halfBytes;
      if (spareBytes >= 0) {
        this.extend(this.tail.data, this.tail.to, history);
        this.bytes += history.byteLength;
      }
      this.lastHistory = history;
      // Carry any bytes beyond half a block over to the next block's count. The last block of a chunk is only partly
      // filled, and might not reach half by itself.
      this.bytesInHistory = Math.max(0, Math.min(spareBytes, halfBytes));
    }
    this.bytesInHistory += rowBytes;
    return this.tail.history === history;
  }

  private saveReference(tree: PageTree, source: DataView, from: number, differenceAt: number): void {
    const keyBytes = valueAt(source, from) - valueLengthBytes - from;
    const restBytes = valueLengthBytes + referenceBytes + hashBytes;
    const { data, to } = this.reserve(tree, keyBytes + restBytes);
    const lengthAt = to - restBytes;
    copyRange(data, lengthAt - keyBytes, source, from, keyBytes);
    data.setInt32(lengthAt, referenceBytes);
    data.setInt32(lengthAt + valueLengthBytes, differenceAt);
    copyRange(data, to - hashBytes, source, valueEnd(source, from), hashBytes);
  }

  /** Returns a span that ends with the space for one more record. */
  private reserve(tree: PageTree, sizeBytes: number): Span {
    const neededBytes = sizeBytes + writeSlackBytes;
    const span = this.tail.to + neededBytes > this.tail.sizeBytes ? this.addBuffer(tree, neededBytes) : this.tail;
    span.to += sizeBytes;
    this.records += 1;
    this.bytes += sizeBytes;
    return span;
  }

  private addBuffer(tree: PageTree, neededBytes: number): Span {
    const usualBytes = Math.min(logBlockBytes, Math.max(bufferBytesMin, Math.floor(tree.liveBytes * keptShare)));
    const history = this.tail.history === this.lastHistory ? this.lastHistory : null;
    const span = this.extend(new DataView(new ArrayBuffer(Math.max(neededBytes, usualBytes))), 0, history);
    if (neededBytes > usualBytes) this.extend(noBuffer, 0, history);
    return span;
  }

  private extend(data: DataView, from: number, history: DataView | null): Span {
    const span = newSpan(data, from, history);
    this.tail.next = span;
    this.tail = span;
    return span;
  }
}
