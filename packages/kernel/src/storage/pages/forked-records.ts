import { copyRange, type Memory, recordBytes, type RecordCursor, type RecordSource } from '@kimberlite/language/packed';
import { Block } from './block.ts';
import { hide, Overlay } from './overlay.ts';

/** Where a key's record is. `memory` is null if it has none. */
interface Place {
  memory: Memory | null;
  at: number;
  /** Whether a fork has written it. Otherwise it is in the source. */
  isChanged: boolean;
  /** That of the source's memory, which the cache may reuse. */
  stamp: number;
}

/** Forks append their records to one block after another, and never change them. */
const slabBytes = 65_536;
let slab = { block: /* @__PURE__ */ new Block(0), used: 0 };

/** Copies a record to the current slab, and returns its offset there. */
function keep(source: DataView, from: number): number {
  const sizeBytes = recordBytes(source, from);
  if (slab.used + sizeBytes > slab.block.bytes.length)
    slab = { block: new Block(Math.max(slabBytes, sizeBytes)), used: 0 };
  const { block, used } = slab;
  slab.used += sizeBytes;
  copyRange(block.data, used, source, from, sizeBytes);
  return used;
}

/** The keys up to which a fork remembers where the source has them. It bounds the memory that reads take. */
const rememberedMax = 4_096;

/** A source with a fork's writes. Most are only ever read by key, so they are sorted when a scan needs them. */
class ForkedSource implements RecordSource {
  foundAt = 0;
  private readonly source: RecordSource;
  private readonly places = new Map<string, Place>();
  private sorted: Overlay | null = null;
  /** The keys that have changed since `sorted` was last used. */
  private unsorted: string[] = [];

  constructor(source: RecordSource) {
    this.source = source;
  }

  find(key: string): Memory | null {
    const place = this.placeOf(key, this.places.size < rememberedMax);
    this.foundAt = place.at;
    return place.memory;
  }

  seek(bound: string | undefined, up: boolean, until?: string): RecordCursor {
    const sorted = this.sorted ?? new Overlay(this.source);
    const keys = this.sorted === null ? this.places.keys() : this.unsorted;
    // A stack overflow here must not leave a half-written tree in use.
    this.sorted = null;
    for (const key of keys) {
      const { memory, at, isChanged } = this.places.get(key) as Place;
      if (!isChanged) continue;
      if (memory === null) hide(sorted.changes, key);
      else sorted.changes.put(key, memory.data, at);
    }
    this.unsorted = [];
    this.sorted = sorted;
    return sorted.seek(bound, up, until);
  }

  /** Returns what the key had before. */
  replace(key: string, memory: Memory | null, at: number): Replaced {
    const place = this.placeOf(key, true);
    const replaced = { key, memory: place.memory, at: place.at };
    place.memory = memory;
    place.at = at;
    place.isChanged = true;
    if (this.sorted !== null) this.unsorted.push(key);
    return replaced;
  }

  private placeOf(key: string, remembers: boolean): Place {
    let place = this.places.get(key);
    if (place === undefined || (!place.isChanged && place.memory !== null && place.memory.stamp !== place.stamp)) {
      const [memory, isKept] = [this.source.find(key), remembers || place !== undefined];
      place = { memory, at: this.source.foundAt, isChanged: false, stamp: memory?.stamp ?? 0 };
      if (isKept) this.places.set(key, place);
    }
    return place;
  }
}

interface Replaced extends Pick<Place, 'memory' | 'at'> {
  readonly key: string;
}

/** What one edit of a fork has written over a map's records. The map's own pages never change. */
export class ForkedRecords {
  readonly overlay: ForkedSource;
  /** Oldest first. */
  private readonly replaced: Replaced[] = [];

  /** Successive edits share one overlay, so only the newest version of a forked map may be read. */
  constructor(below: ForkedRecords | RecordSource) {
    this.overlay = below instanceof ForkedRecords ? below.overlay : new ForkedSource(below);
  }

  /** Returns whether the key is new. */
  put(key: string, source: DataView, from: number): boolean {
    const at = keep(source, from);
    const replaced = this.overlay.replace(key, slab.block, at);
    this.replaced.push(replaced);
    return replaced.memory === null;
  }

  delete(key: string): void {
    this.replaced.push(this.overlay.replace(key, null, 0));
  }

  /** Undoes this edit's writes. */
  reinstate(): void {
    for (const { key, memory, at } of this.replaced.reverse()) {
      // The record may lie in a page that is evicted later.
      const keptAt = memory === null ? 0 : keep(memory.data, at);
      this.overlay.replace(key, memory === null ? null : slab.block, keptAt);
    }
  }
}
