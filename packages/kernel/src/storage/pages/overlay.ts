import type { Memory, RecordCursor, RecordSource } from '@kimberlite/language/packed';
import { compareKey, compareRecords, isAbsentAt, writeAbsent } from '@kimberlite/language/packed';
import { PageTree } from './page-tree.ts';

/** A reused buffer for the record that marks a key as absent. It fits the longest key. */
const absent = new DataView(new ArrayBuffer(4_096));

/** Makes a key absent in an overlay with these changes. */
export function hide(changes: PageTree, key: string): void {
  writeAbsent(absent, 0, key);
  changes.put(key, absent, 0);
}

/** Another source as it would be with some records replaced or absent. It costs memory only for those records. */
export class Overlay implements RecordSource {
  readonly changes: PageTree;
  foundAt = 0;
  private readonly source: RecordSource;

  constructor(source: RecordSource, changes = new PageTree()) {
    this.source = source;
    this.changes = changes;
  }

  find(key: string): Memory | null {
    const changed = this.changes.find(key);
    if (changed !== null) {
      this.foundAt = this.changes.foundAt;
      return isAbsentAt(changed.data, this.foundAt) ? null : changed;
    }
    const found = this.source.find(key);
    this.foundAt = this.source.foundAt;
    return found;
  }

  seek(bound: string | undefined, up: boolean, until?: string): RecordCursor {
    return new MergingCursor(this.changes.seek(bound, up), this.source.seek(bound, up, until), up, until);
  }
}

class MergingCursor implements RecordCursor {
  memory: Memory | null = null;
  at = 0;
  private readonly changes: RecordCursor;
  private readonly source: RecordCursor;
  private readonly direction: 1 | -1;
  private readonly until: string | undefined;
  private current: RecordCursor;

  constructor(changes: RecordCursor, source: RecordCursor, up: boolean, until: string | undefined) {
    this.until = until;
    this.changes = changes;
    this.source = source;
    this.direction = up ? 1 : -1;
    this.current = source;
    this.settle();
  }

  next(): void {
    this.current.next();
    this.settle();
  }

  private settle(): void {
    const { changes, source } = this;
    this.current = source;
    for (; changes.memory !== null; changes.next()) {
      const { data } = changes.memory;
      const order =
        source.memory === null ? -1 : this.direction * compareRecords(data, changes.at, source.memory.data, source.at);
      if (order > 0) break;
      // Stop at the end of the range. Otherwise every short range would pass over all the absent keys that follow it.
      if (this.until !== undefined && this.direction * compareKey(data, changes.at, this.until, 0) > 0) {
        this.memory = null;
        return;
      }
      if (order === 0) source.next();
      if (isAbsentAt(data, changes.at)) continue;
      this.current = changes;
      break;
    }
    this.memory = this.current.memory;
    this.at = this.current.at;
  }
}
