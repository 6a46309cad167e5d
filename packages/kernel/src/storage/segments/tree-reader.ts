import { type Checksum, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';
import type { MapRoot } from '../pages/origin.ts';
import { type KeyRange, lesser } from '../pages/page.ts';
import { boundAt, childAt, countBelow, type Entries, parseBranch, parseLeaf } from './tree-format.ts';

/** The heap that a cached branch takes beside its bytes, and that each of its offsets takes. */
const branchObjectBytes = 400;
const offsetBytes = 12;

/** A range of keys, and the leaf that has all of a tree's records in it. Null if there are none. */
export interface LeafRange extends KeyRange {
  readonly name: Checksum | null;
}

const noBranches = () => ({ byName: new Map<Checksum, Entries>(), bytes: 0 });

function wellFormed(entries: Entries | null, name: Checksum): Entries {
  if (entries === null) throw new SegmentUnavailable(name, 'lost');
  return entries;
}

/** Finds and reads the leaves of stored trees, and caches the branches above them. */
export class TreeReader {
  private readonly source: SegmentSource;
  private readonly limitBytes: number;
  /** A branch enters `recent` when it is used. At half of the limit, `recent` replaces `earlier`. */
  private recent = noBranches();
  private earlier = noBranches();

  constructor(source: SegmentSource, limitBytes: number) {
    this.source = source;
    this.limitBytes = limitBytes;
  }

  get cachedBytes(): number {
    return this.recent.bytes + this.earlier.bytes;
  }

  /** Drops the branches that have not been used since the last call. */
  age(): void {
    this.earlier = this.recent;
    this.recent = noBranches();
  }

  /** Reads a leaf's entries. They are valid only until the next read. */
  leaf(name: Checksum): Entries {
    return wellFormed(parseLeaf(this.source.read(name)), name);
  }

  /** Returns a branch from the cache, or reads it without adding it to the cache. */
  branch(name: Checksum, height: number): Entries {
    return this.cached(name) ?? wellFormed(parseBranch(this.source.read(name), height), name);
  }

  /** The part of `range` that shares a leaf with the keys just below `bound`. */
  locate(root: MapRoot | null, range: KeyRange, bound: string | undefined): LeafRange {
    let { low, high } = range;
    if (root === null) return { name: null, low, high };
    let { name } = root;
    for (let { height } = root; height > 0; height--) {
      const branch = this.recent.byName.get(name) ?? this.keep(name, this.branch(name, height));
      const index = countBelow(branch, bound);
      const previous = index === 0 ? '' : boundAt(branch, index - 1);
      if (previous > low) low = previous;
      if (index === branch.offsets.length) return { name: null, low, high };
      const child = childAt(branch, index);
      name = child.name;
      high = lesser(high, child.bound);
    }
    return { name, low, high };
  }

  /** The first segment that a search for the key would read. */
  firstMiss(root: MapRoot, key: string): Checksum | null {
    let { name } = root;
    for (let { height } = root; height > 0; height--) {
      const branch = this.cached(name);
      if (branch === undefined) break;
      const index = countBelow(branch, `${key}\u0000`);
      if (index === branch.offsets.length) return null;
      name = childAt(branch, index).name;
    }
    return name;
  }

  private cached(name: Checksum): Entries | undefined {
    return this.recent.byName.get(name) ?? this.earlier.byName.get(name);
  }

  private keep(name: Checksum, branch: Entries): Entries {
    const sizeBytes = branchObjectBytes + branch.data.byteLength + offsetBytes * branch.offsets.length;
    if (2 * sizeBytes > this.limitBytes) return branch;
    if (this.earlier.byName.delete(name)) this.earlier.bytes -= sizeBytes;
    if (2 * (this.recent.bytes + sizeBytes) > this.limitBytes) this.age();
    this.recent.bytes += sizeBytes;
    this.recent.byName.set(name, branch);
    return branch;
  }
}
