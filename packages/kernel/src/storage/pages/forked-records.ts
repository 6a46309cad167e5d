import { compareKey, type Memory, type RecordCursor, type RecordSource } from '@kimberlite/language/packed';
import { newEdit, OrderedMap } from '../collections/ordered-map.ts';
import type { Cursor } from '../collections/sorted-map.ts';
import { LatestWrites } from './latest-writes.ts';
import { slabs } from './record-slab.ts';

/** A fork's write of a key. It refers to no page, so evictions and commits do not affect it. */
interface Write {
  readonly key: string;
  /** Null for a deletion. */
  readonly memory: Memory | null;
  readonly at: number;
  /** The previous write of this key. */
  replaced: Write | undefined;
}

/**
 * The edit token for every `ForkedSource.sorted`. One token is enough, because those maps are always changed in place.
 */
const sorting = /* @__PURE__ */ newEdit();

/** A source with a fork's writes. Most are only ever read by key, so they are sorted when a scan needs them. */
class ForkedSource implements RecordSource {
  foundAt = 0;
  source: RecordSource;
  /**
   * Whether these writes belong to an earlier op, which has not been applied yet. The next op's writes go into a new
   * layer on top, so that this layer can be dropped once its op is applied.
   */
  isCarried = false;
  /** Oldest first. */
  readonly log: Write[] = [];
  private readonly writes = new LatestWrites<Write>();
  private sorted: OrderedMap<Write> | null = null;
  /** The keys that have changed since `sorted` was last used. */
  private unsorted: string[] = [];

  constructor(source: RecordSource) {
    this.source = source;
  }

  find(key: string): Memory | null {
    const write = this.writes.get(key);
    const memory = write === undefined ? this.source.find(key) : write.memory;
    this.foundAt = write === undefined ? this.source.foundAt : write.at;
    return memory;
  }

  seek(bound: string | undefined, up: boolean, until?: string): RecordCursor {
    const writes = up ? this.sort().ascend(bound) : this.sort().descend(bound);
    return new ForkedCursor(writes, this.source.seek(bound, up, until), up, until);
  }

  write(key: string, memory: Memory | null, at: number): void {
    const write: Write = { key, memory, at, replaced: undefined };
    write.replaced = this.writes.set(write);
    this.log.push(write);
    if (this.sorted !== null) this.unsorted.push(key);
  }

  /** Undoes the writes after the first `count`. */
  undoAfter(count: number): void {
    while (this.log.length > count) {
      const { key, replaced } = this.log.pop() as Write;
      if (this.sorted !== null) this.unsorted.push(key);
      if (replaced === undefined) this.writes.removeNewest(key);
      else this.writes.set(replaced);
    }
  }

  private sort(): OrderedMap<Write> {
    if (this.sorted !== null && this.unsorted.length === 0) return this.sorted;
    let sorted = this.sorted ?? OrderedMap.empty();
    const keys = this.sorted === null ? this.log.map(({ key }) => key) : this.unsorted;
    // Clear `sorted` during the update, so that a stack overflow cannot leave a half-written tree in use.
    this.sorted = null;
    for (const key of keys) {
      const write = this.writes.get(key);
      sorted = write === undefined ? sorted.delete(key, sorting) : sorted.set(key, write, sorting);
    }
    this.unsorted = [];
    this.sorted = sorted;
    return sorted;
  }
}

class ForkedCursor implements RecordCursor {
  memory: Memory | null = null;
  at = 0;
  private readonly writes: Cursor<Write>;
  private readonly source: RecordCursor;
  private readonly up: boolean;
  private readonly until: string | undefined;
  private isOnWrite = false;

  constructor(writes: Cursor<Write>, source: RecordCursor, up: boolean, until: string | undefined) {
    this.writes = writes;
    this.source = source;
    this.up = up;
    this.until = until;
    this.settle();
  }

  next(): void {
    if (this.isOnWrite) this.writes.next();
    else this.source.next();
    this.settle();
  }

  private settle(): void {
    const { writes, source, up, until } = this;
    for (; writes.key !== undefined; writes.next()) {
      const { key, memory, at } = writes.value;
      const order = source.memory === null ? 1 : (up ? 1 : -1) * compareKey(source.memory.data, source.at, key, 0);
      if (order < 0) break;
      // Stop at the end of the range. Otherwise every short range would pass over all the deleted keys that follow it.
      if (until !== undefined && (up ? key > until : key < until)) return this.moveTo(null, 0, true);
      if (order === 0) source.next();
      if (memory !== null) return this.moveTo(memory, at, true);
    }
    this.moveTo(source.memory, source.at, false);
  }

  private moveTo(memory: Memory | null, at: number, isOnWrite: boolean): void {
    this.memory = memory;
    this.at = at;
    this.isOnWrite = isOnWrite;
  }
}

/** What one edit of a fork has written over a map's records. The map's own pages never change. */
export class ForkedRecords {
  readonly overlay: ForkedSource;
  /** The number of writes before this edit. */
  private readonly before: number;

  /** Successive edits of an op share one overlay, so only the newest version of a forked map may be read. */
  constructor(below: RecordSource) {
    this.overlay = below instanceof ForkedSource && !below.isCarried ? below : new ForkedSource(below);
    this.before = this.overlay.log.length;
  }

  put(key: string, source: DataView, from: number): void {
    const slab = slabs.current;
    const at = slab.keep(source, from);
    this.overlay.write(key, slab.block, at);
  }

  delete(key: string): void {
    this.overlay.write(key, null, 0);
  }

  /** Undoes this edit's writes. */
  reinstate(): void {
    this.overlay.undoAfter(this.before);
  }

  /** Lays the op's writes over another source. */
  carryOnto(source: RecordSource): void {
    this.overlay.source = source;
    this.overlay.isCarried = true;
  }
}
