import {
  copyAsAbsent,
  copyRange,
  keyOffset,
  recordBytes,
  valueAt,
  valueLengthBytes,
  writeAbsent,
  writeSlackBytes,
} from '@kimberlite/language/packed';
import { logBlockBytes } from './block.ts';
import type { PageTree, RecordAt } from './page-tree.ts';

// What each write replaced in a tree, oldest first. The log holds only its newest buffer and buffers link forwards, so a
// buffer is freed once no old version needs it.

const bufferBytesMin = 1_024;

interface UndoBuffer {
  readonly data: DataView;
  readonly sizeBytes: number;
  length: number;
  next: UndoBuffer | null;
}

const newBuffer = (sizeBytes: number): UndoBuffer => ({
  data: new DataView(new ArrayBuffer(sizeBytes)),
  sizeBytes,
  length: 0,
  next: null,
});

/** A reader's position in an undo log. */
export class UndoReader {
  data: DataView;
  /** The offset of the record that `next` moved to. */
  at = 0;
  private buffer: UndoBuffer;
  private end: number;

  constructor(buffer: UndoBuffer) {
    this.buffer = buffer;
    this.data = buffer.data;
    this.end = buffer.length;
  }

  /** Another reader from the same position. */
  copy(): UndoReader {
    const copy = new UndoReader(this.buffer);
    copy.end = this.end;
    return copy;
  }

  /** Moves to the next record. Returns false if there is none yet. */
  next(): boolean {
    while (this.end === this.buffer.length) {
      if (this.buffer.next === null) return false;
      this.buffer = this.buffer.next;
      this.data = this.buffer.data;
      this.end = 0;
    }
    this.at = this.end;
    this.end += recordBytes(this.data, this.at);
    return true;
  }
}

export class UndoLog {
  records = 0;
  bytes = 0;
  private tail = newBuffer(0);

  /** A reader of everything that is saved from now on. */
  reader(): UndoReader {
    return new UndoReader(this.tail);
  }

  /** Saves the key's record, or that it has none, before a write to the tree. */
  save(tree: PageTree, key: string): void {
    const found = tree.find(key);
    const sizeBytes =
      found === null ? keyOffset + key.length + valueLengthBytes : recordBytes(found.data, tree.foundAt);
    const { data, length } = this.reserve(tree, sizeBytes);
    if (found === null) writeAbsent(data, length - sizeBytes, key);
    else copyRange(data, length - sizeBytes, found.data, tree.foundAt, sizeBytes);
  }

  /** Saves that the tree did not have this record's key. */
  saveAbsent(tree: PageTree, record: RecordAt): void {
    const sizeBytes = valueAt(record.data, record.at) - record.at;
    const { data, length } = this.reserve(tree, sizeBytes);
    copyAsAbsent(data, length - sizeBytes, record.data, record.at);
  }

  /** Returns a buffer that ends with the space for one more record. */
  private reserve(tree: PageTree, sizeBytes: number): UndoBuffer {
    let { tail } = this;
    const neededBytes = sizeBytes + writeSlackBytes;
    if (tail.length + neededBytes > tail.sizeBytes) {
      // The newest buffer is not counted against the budget, so it stays small beside the tree.
      const usualBytes = Math.min(logBlockBytes, Math.max(bufferBytesMin, Math.floor(tree.liveBytes / 32)));
      this.extend(Math.max(neededBytes, usualBytes));
      tail = this.tail;
      if (neededBytes > usualBytes) this.extend(0);
    }
    tail.length += sizeBytes;
    this.records += 1;
    this.bytes += sizeBytes;
    return tail;
  }

  /** Drops the newest buffer, so that a map which is no longer written keeps none. */
  shrink(): void {
    if (this.tail.sizeBytes > 0) this.extend(0);
  }

  private extend(sizeBytes: number): void {
    const buffer = newBuffer(sizeBytes);
    this.tail.next = buffer;
    this.tail = buffer;
  }
}
