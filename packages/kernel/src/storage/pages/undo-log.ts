import { copyRange, keyOffset, recordBytes, valueLengthBytes, writeAbsent } from '@kimberlite/language/packed';
import { logBlockBytes } from './block.ts';
import type { PageTree } from './page-tree.ts';

// What each write replaced in a tree, oldest first. The log holds only its newest segment and segments link forwards, so a
// segment is freed once no old version needs it.

const segmentBytesMin = 1_024;

interface Segment {
  readonly data: DataView;
  readonly sizeBytes: number;
  length: number;
  next: Segment | null;
}

const newSegment = (sizeBytes: number): Segment => ({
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
  private segment: Segment;
  private end: number;

  constructor(segment: Segment) {
    this.segment = segment;
    this.data = segment.data;
    this.end = segment.length;
  }

  /** Another reader from the same position. */
  copy(): UndoReader {
    const copy = new UndoReader(this.segment);
    copy.end = this.end;
    return copy;
  }

  /** Moves to the next record. Returns false if there is none yet. */
  next(): boolean {
    while (this.end === this.segment.length) {
      if (this.segment.next === null) return false;
      this.segment = this.segment.next;
      this.data = this.segment.data;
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
  private tail = newSegment(0);

  /** A reader of everything that is saved from now on. */
  reader(): UndoReader {
    return new UndoReader(this.tail);
  }

  /** Saves the key's record, or that it has none, before a write to the tree. */
  save(tree: PageTree, key: string): void {
    const found = tree.find(key);
    const sizeBytes =
      found === null ? keyOffset + key.length + valueLengthBytes : recordBytes(found.data, tree.foundAt);
    // The newest segment is not counted against the budget, so it stays small beside the tree.
    const usualBytes = Math.min(logBlockBytes, Math.max(segmentBytesMin, Math.floor(tree.liveBytes / 32)));
    if (this.tail.length + sizeBytes > this.tail.sizeBytes) this.extend(Math.max(sizeBytes, usualBytes));
    const { data, length } = this.tail;
    if (found === null) writeAbsent(data, length, key);
    else copyRange(data, length, found.data, tree.foundAt, sizeBytes);
    this.tail.length += sizeBytes;
    this.records += 1;
    this.bytes += sizeBytes;
    if (sizeBytes > usualBytes) this.extend(0);
  }

  /** Drops the newest segment, so that a map which is no longer written keeps none. */
  shrink(): void {
    if (this.tail.sizeBytes > 0) this.extend(0);
  }

  private extend(sizeBytes: number): void {
    const segment = newSegment(sizeBytes);
    this.tail.next = segment;
    this.tail = segment;
  }
}
