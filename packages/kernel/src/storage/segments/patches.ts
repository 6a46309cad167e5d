import {
  byteStringAt,
  isAbsentAt,
  keyAt,
  keyOffset,
  recordBytes,
  valueAt,
  valueEnd,
  valueLengthBytes,
  writeAbsent,
  writeByteString,
} from '@kimberlite/language/packed';
import type { Edit } from '../collections/ordered-map.ts';
import { Block } from '../pages/block.ts';
import { isBelow, type KeyRange, lesser, type MarkedRecord, Page, slotBytes } from '../pages/page.ts';
import { countBelow, type Entries } from './tree-format.ts';

// A gap is an evicted key range. Its records are patches: non-overlapping changes to what the last checkpoint has
// stored there. An ordinary record replaces the stored record with its key. A record marked absent deletes all keys
// from its own up to the key in its value, or to the end if the value is empty. Adjacent deletions are merged, so the
// consumed rows of a queue take a single patch.

/** The size of the scratch blocks in which deletion records are built before a gap copies them. */
const slabBytes = 16_384;
let slab = { block: /* @__PURE__ */ new Block(0), used: 0 };

function deletionRecord(low: string, high: string, written: number): MarkedRecord {
  const headBytes = keyOffset + low.length + valueLengthBytes;
  const sizeBytes = headBytes + high.length;
  if (slab.used + sizeBytes > slab.block.bytes.length)
    slab = { block: new Block(Math.max(slabBytes, sizeBytes)), used: 0 };
  const [{ data }, at] = [slab.block, slab.used];
  slab.used += sizeBytes;
  writeAbsent(data, at, low);
  data.setUint32(at + headBytes - valueLengthBytes, high.length);
  writeByteString(data, at + headBytes, high);
  return { data, at, written, cleared: 0 };
}

const deletionEnd = (data: DataView, at: number): string | undefined =>
  byteStringAt(data, valueAt(data, at), valueEnd(data, at)) || undefined;

/** The index of a gap's first patch that affects `key` or a greater one. */
function firstPatch(gap: Page, key: string): number {
  const index = gap.countBelow(key);
  if (index === 0) return 0;
  const at = gap.offset(index - 1);
  return isAbsentAt(gap.data, at) && isBelow(key, deletionEnd(gap.data, at)) ? index - 1 : index;
}

/** The range of a deletion in the gap that includes all of `range`, if there is one. */
export function deletionAround(gap: Page, range: KeyRange): KeyRange | null {
  const index = firstPatch(gap, range.low);
  if (index === gap.count || !isAbsentAt(gap.data, gap.offset(index))) return null;
  const [low, high] = [gap.keyAt(index), deletionEnd(gap.data, gap.offset(index))];
  return low <= range.low && lesser(high, range.high) === range.high ? { low, high } : null;
}

/** The least key from `from` on at which a page or gap may have changed in generation `since` or later. */
export function firstChange(page: Page, from: string, since: number): string | undefined {
  if (page.generation < since) return undefined;
  let index = page.isGap ? firstPatch(page, from) : page.countBelow(from);
  if (page.clearedIn(index - 1) >= since) return from;
  while (index < page.count && page.writtenIn(index) < since && page.clearedIn(index) < since) index++;
  if (index === page.count) return undefined;
  const key = page.keyAt(index);
  return key < from ? from : key;
}

const liveBytesOf = (records: readonly MarkedRecord[]): number =>
  records.reduce((sum, { data, at }) => sum + recordBytes(data, at) + slotBytes, 0);

/**
 * Collects patches of generation `since` or later, in key order. It does not copy them, so their pages must stay
 * unchanged until `toGap` or `toPage` has been called.
 */
export class Patches {
  private readonly since: number;
  private readonly records: MarkedRecord[] = [];

  constructor(since: number) {
    this.since = since;
  }

  get liveBytes(): number {
    return liveBytesOf(this.records);
  }

  addRecord(data: DataView, at: number, written: number): void {
    if (written >= this.since) this.records.push({ data, at, written, cleared: 0 });
  }

  addDeletion(low: string, high: string | undefined, written: number): void {
    if (written < this.since || low === high) return;
    const { records } = this;
    const last = records.at(-1);
    if (last !== undefined && isAbsentAt(last.data, last.at) && deletionEnd(last.data, last.at) === low)
      records[records.length - 1] = deletionRecord(
        keyAt(last.data, last.at),
        high ?? '',
        Math.max(written, last.written),
      );
    else records.push(deletionRecord(low, high ?? '', written));
  }

  /** Adds a gap's patches, clipped to a part of its range. */
  addPart(gap: Page, low: string, high: string | undefined): this {
    if (low === high) return this;
    const [{ data }, first, end] = [gap, firstPatch(gap, low), gap.countBelow(high)];
    for (let index = first; index < end; index++) {
      const at = gap.offset(index);
      if ((index === first || index === end - 1) && isAbsentAt(data, at)) {
        const key = keyAt(data, at);
        this.addDeletion(key < low ? low : key, lesser(high, deletionEnd(data, at)), gap.writtenIn(index));
      } else this.addRecord(data, at, gap.writtenIn(index));
    }
    return this;
  }

  /** Adds all changes of a page or gap. */
  addAll(page: Page): this {
    if (page.generation < this.since) return this;
    if (page.isGap) return this.addPart(page, page.low, page.high);
    for (let index = -1; index < page.count; index++) {
      if (index >= 0) this.addRecord(page.data, page.offset(index), page.writtenIn(index));
      if (page.clearedIn(index) < this.since) continue;
      const low = index < 0 ? page.low : `${page.keyAt(index)}\u0000`;
      this.addDeletion(low, index + 1 < page.count ? page.keyAt(index + 1) : page.high, page.clearedIn(index));
    }
    return this;
  }

  toGap(owner: Edit, low: string, high: string | undefined): Page {
    return new Page(owner, low, high, this.liveBytes, true).fill(this.records, 0);
  }

  /** The page that results from applying the patches to a leaf's records in their range. */
  toPage(owner: Edit, { low, high }: KeyRange, leaf: Entries): Page {
    const records: MarkedRecord[] = [];
    const start = { cleared: 0 };
    let next = countBelow(leaf, low);
    const takeBelow = (key: string | undefined): void => {
      for (const end = countBelow(leaf, key); next < end; next++)
        records.push({ data: leaf.data, at: leaf.offsets[next] as number, written: 0, cleared: 0 });
    };
    for (const patch of this.records) {
      const isDeletion = isAbsentAt(patch.data, patch.at);
      if (next < leaf.offsets.length) {
        const key = keyAt(patch.data, patch.at);
        takeBelow(key);
        next = countBelow(leaf, isDeletion ? deletionEnd(patch.data, patch.at) : `${key}\u0000`);
      }
      if (isDeletion) {
        const previous = records.at(-1) ?? start;
        previous.cleared = Math.max(previous.cleared, patch.written);
      } else records.push(patch);
    }
    takeBelow(high);
    return new Page(owner, low, high, liveBytesOf(records), false).fill(records, start.cleared);
  }
}
