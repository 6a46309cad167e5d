import { assert } from '@kimberlite/base';
import {
  compareKey,
  copyRange,
  keyAt,
  keyLengthAt,
  keyOffset,
  recordBytes,
  writeSlackBytes,
} from '@kimberlite/language/packed';
import type { Edit } from '../collections/ordered-map.ts';
import { Block, blockBytes, releaseBlock, takeBlock } from './block.ts';

// A page holds the records of one key range. Records fill its block from the front, in order of arrival. Slots fill it
// from the back, in key order. A slot holds a record's offset and four bytes of its key, so that a search rarely reads
// a record. The block is resized to fit, which keeps memory proportional to the data for any record size.
//
// A slot also marks what has changed, so that eviction and checkpoints need not compare the page with the tree's base.
// From the top, its second word holds the low 8 bits of a generation, two flags and the offset. A mark may overstate a
// change or its generation, which costs only work.

/** A page splits above this many bytes, unless it holds one record. */
export const pageBytesMax = 16_384;
/** Caps the count of bytes inserted in rising key order. At this value, `expectedBytes` reserves a full page. */
const risenBytesMax = 16 * pageBytesMax;

export const slotBytes = 8;
/** The bytes from slot 0 to the end of the block. */
const endBytes = slotBytes + writeSlackBytes;
/**
 * The bits of a slot that hold the record's offset, enough for 4 MiB. A page holds at most three large records at once:
 * one loaded from disk, one changed since, and the one whose insert splits the page.
 */
const offsetMask = 0x3fffff;
/** The record was written. */
const writtenFlag = 0x400000;
/** Keys between this record and the next were deleted. */
const clearedFlag = 0x800000;
const generationShift = 24;

/** The heap that a page takes with its block, its least key and its entries in the directory and the cache. */
const pageObjectBytes = 768;
/** The empty block that is shared by all gaps (evicted ranges) that hold no changes. */
const noBlock = /* @__PURE__ */ new Block(endBytes);

/** The pages that all caches have loaded. It is the clock for `usedAt`. */
export const pageLoads = { count: 0 };

/** The keys from `low` up to but not including `high`. Undefined is above all keys. */
export interface KeyRange {
  readonly low: string;
  readonly high: string | undefined;
}

export const isBelow = (key: string, high: string | undefined): boolean => high === undefined || key < high;
export const lesser = (a: string | undefined, b: string | undefined): string | undefined =>
  a !== undefined && isBelow(a, b) ? a : b;

export function sharedLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && length < b.length && a.charCodeAt(length) === b.charCodeAt(length)) length++;
  return length;
}

/**
 * A record with the generation in which it was `written`, and the one in which keys right after it were deleted
 * (`cleared`). Each is 0 if there is no such mark.
 */
export interface MarkedRecord {
  readonly data: DataView;
  readonly at: number;
  readonly written: number;
  cleared: number;
}

const cacheLineBytes = 64;
/** Prefetching stores the bytes that it reads here, so that the compiler cannot remove those reads as unused. */
const prefetched = { bits: 0 };

/** Free bytes given to a resized page, so that it is not resized again by the next write. */
const withSlack = (liveBytes: number): number => liveBytes + Math.max(writeSlackBytes, Math.min(liveBytes >> 4, 1_024));

/** Four bytes of the key after `skip`, as a signed integer with the same order. */
function headOfKey(key: string, skip: number): number {
  let head = 0;
  for (let i = skip; i < skip + 4; i++) head = (head << 8) | (i < key.length ? key.charCodeAt(i) : 0);
  return head ^ 0x80000000;
}

function headOfRecord(data: DataView, at: number, skip: number): number {
  const length = keyLengthAt(data, at);
  if (skip + 4 <= length) return data.getInt32(at + keyOffset + skip) ^ 0x80000000;
  let head = 0;
  for (let i = skip; i < skip + 4; i++) head = (head << 8) | (i < length ? data.getUint8(at + keyOffset + i) : 0);
  return head ^ 0x80000000;
}

/** A hash of a page's bound, small enough for V8 to store in place. */
function tagOf(bound: string | undefined): number {
  if (bound === undefined) return 0;
  let hash = 0x811c9dc5;
  for (let i = 0; i < bound.length; i++) hash = Math.imul(hash ^ bound.charCodeAt(i), 0x01000193);
  return hash & 0x3fffffff;
}

export class Page implements KeyRange {
  /** The tree with this token may change the page in place. Other trees copy it first. */
  readonly owner: Edit;
  /**
   * Whether this is a gap: a key range whose records are on disk. A gap holds only the changes made since the last
   * checkpoint (see segments/patches.ts), and is never modified.
   */
  readonly isGap: boolean;
  usedAt = pageLoads.count;
  /** Whether a tree has removed this page from its directory. It is set just before the removal. */
  isReplaced = false;
  /** The generation with which writes are marked. No existing mark has a higher one. */
  generation: number;
  readonly low: string;
  readonly high: string | undefined;
  /**
   * Hashes of `low` and `high`. Estimates compare these instead of the strings, which would miss the processor's cache.
   */
  readonly lowTag: number;
  readonly highTag: number;
  /** Leading bytes that all keys in the page's range share. */
  readonly skip: number;
  block: Block;
  /** The block's view and the offset of slot 0, repeated here to save a search two memory accesses. */
  data: DataView;
  private firstSlot: number;
  count = 0;
  /** Bytes of the current records and their slots. */
  liveBytes: number;
  /** End of the records, including replaced and removed ones. */
  private used = 0;
  /**
   * The first in a list of removed records of one size, or -1. Each starts with the offset of the next. Inserts reuse
   * them, so an index whose entries move seldom has to compact its pages.
   */
  private holeAt: number;
  private holeBytes: number;
  /**
   * The four-byte prefix (head) of the first key, and its distance to that of the last key. `guess` interpolates a slot
   * from them. A distance of 0 turns guessing off.
   */
  private firstHead = 0;
  private headSpan = 0;
  /** Where the last binary search ended. Any value is safe. */
  private lastSlot = 0;
  /** The generation in which keys before the first record were deleted, or 0. */
  private startCleared: number;
  private forgottenBefore: number;
  /**
   * These detect inserts in ascending key order. `risingSlot` is the slot after the latest insert. `risenBytes` sums
   * the consecutive inserts that went into that slot, up to `risenBytesMax`.
   */
  private risingSlot: number;
  private risenBytes: number;

  constructor(owner: Edit, low: string, high: string | undefined, liveBytes: number, isGap: boolean) {
    // Fields lie in memory in the order of their first assignment. Those that a lookup needs come first, then those of
    // a write.
    this.isGap = isGap;
    this.skip = sharedLength(low, high ?? '');
    this.block =
      isGap && liveBytes === 0 ? noBlock : takeBlock(isGap ? liveBytes + writeSlackBytes : withSlack(liveBytes));
    this.data = this.block.data;
    this.firstSlot = this.block.bytes.length - endBytes;
    this.owner = owner;
    this.generation = 0;
    this.liveBytes = 0;
    this.lowTag = tagOf(low);
    this.highTag = tagOf(high);
    this.holeAt = -1;
    this.holeBytes = 0;
    this.risingSlot = 0;
    this.risenBytes = 0;
    this.low = low;
    this.high = high;
    this.startCleared = 0;
    this.forgottenBefore = 1;
  }

  get memoryBytes(): number {
    return this.block === noBlock ? 0 : this.firstSlot + endBytes + pageObjectBytes + this.low.length;
  }

  /** Offers the block for reuse. No tree may have the page any more. */
  release(): void {
    if (this.block !== noBlock) releaseBlock(this.block);
  }

  /** The offset of the record in this slot. */
  offset(index: number): number {
    return this.word(index) & offsetMask;
  }

  keyAt(index: number): string {
    return keyAt(this.data, this.offset(index));
  }

  /**
   * Whether the four key bytes stored in the slot match this key. A successful search does not prove that, because it
   * skips them if it guesses the slot.
   */
  hasHead(index: number, key: string): boolean {
    return this.data.getInt32(this.firstSlot - index * slotBytes, true) === headOfKey(key, this.skip);
  }

  /** The number of records below a key that is in the page's range or ends it. */
  countBelow(key: string | undefined): number {
    if (key === undefined || key === this.high || this.count === 0) return this.count;
    const found = key === this.low ? 0 : this.search(key);
    return found < 0 ? ~found : found;
  }

  /** The generation in which the record was written, or 0. */
  writtenIn(index: number): number {
    return this.markedIn(index, writtenFlag);
  }

  /** The generation in which keys between this record and the next were deleted, or 0. The index may be -1. */
  clearedIn(index: number): number {
    return index < 0 ? this.startCleared : this.markedIn(index, clearedFlag);
  }

  /**
   * Clears the change marks of all generations before this one. A mark stores only 8 bits of its generation, so an old
   * one would look recent again 256 generations later.
   */
  forgetBefore(generation: number): void {
    if (this.forgottenBefore === generation) return;
    this.forgottenBefore = generation;
    if (this.startCleared < generation) this.startCleared = 0;
    for (let index = this.generation === 0 ? this.count : 0; index < this.count; index++) {
      const marked = this.markedIn(index, writtenFlag | clearedFlag);
      if (marked > 0 && marked < generation) this.setWord(index, this.offset(index));
    }
  }

  private markedIn(index: number, flags: number): number {
    const word = this.word(index);
    return (word & flags) === 0 ? 0 : this.generation - ((this.generation - (word >>> generationShift)) & 255);
  }

  private markCleared(index: number, generation: number): void {
    if (index < 0) this.startCleared = generation;
    else
      this.setWord(
        index,
        (this.word(index) & (offsetMask | writtenFlag)) | clearedFlag | (generation << generationShift),
      );
  }

  private word(index: number): number {
    return this.data.getInt32(this.firstSlot - index * slotBytes + 4, true);
  }

  private setWord(index: number, word: number): void {
    this.data.setInt32(this.firstSlot - index * slotBytes + 4, word, true);
  }

  /** The slot of a key in the page's range. If it is absent, the complement (`~`) of the slot that it would get. */
  search(key: string): number {
    this.prefetchBlock();
    const head = headOfKey(key, this.skip);
    const guessed = this.guess(head);
    if (guessed >= 0) {
      this.prefetchGuessed(guessed);
      if (compareKey(this.data, this.offset(guessed), key, this.skip) === 0) return guessed;
    }
    const index = this.bisect(key, head);
    this.lastSlot = index < 0 ? ~index : index;
    if (index >= 0) this.learnSpacing(head, index);
    return index;
  }

  /** Touches the page's buffer and its views, to bring them into the processor's cache. */
  prefetchBlock(): void {
    prefetched.bits = this.data.getUint8(this.firstSlot) | (this.block.bytes[this.firstSlot] as number);
  }

  /** Reads the start of the key's record if its place can be guessed, and otherwise the slots. */
  prefetchRecord(key: string): void {
    const guessed = this.guess(headOfKey(key, this.skip));
    if (guessed < 0) this.prefetch();
    else this.prefetchGuessed(guessed);
  }

  /**
   * Touches the memory where the guessed record probably lies, so that its cache misses overlap the one for its slot.
   * Evenly spaced records mostly lie in key order.
   */
  private prefetchGuessed(guessed: number): void {
    const { data } = this;
    const sizeBytes = (this.used / this.count) | 0;
    const last = guessed * sizeBytes + Math.min(sizeBytes, 8 * cacheLineBytes) - 1;
    let bits = this.word(guessed) | data.getUint8(last);
    for (let at = guessed * sizeBytes; at < last; at += cacheLineBytes) bits |= data.getUint8(at);
    prefetched.bits = bits;
  }

  /**
   * Guesses the slot of a key from its head (its four-byte prefix), assuming evenly spaced keys such as serial ids.
   * Returns -1 if there is no guess. A right guess saves the binary search.
   */
  private guess(head: number): number {
    if (this.headSpan === 0) return -1;
    const index = (((head - this.firstHead) * (this.count - 1)) / (this.headSpan >>> 0) + 0.5) | 0;
    return index < this.count ? index : -1;
  }

  private learnSpacing(head: number, index: number): void {
    const { data, firstSlot, count } = this;
    this.firstHead = data.getInt32(firstSlot, true);
    this.headSpan = (data.getInt32(firstSlot - (count - 1) * slotBytes, true) - this.firstHead) | 0;
    if (this.guess(head) !== index) this.headSpan = 0;
  }

  private bisect(key: string, head: number): number {
    const { data, firstSlot, skip } = this;
    let low = 0;
    let high = this.count;
    const near = Math.min(this.lastSlot, high - 1);
    if (near >= 0 && data.getInt32(firstSlot - near * slotBytes, true) === head) {
      // Try the last search's slot first. At the end of a run of rising keys, heads seldom differ, but successive
      // searches are for neighbouring keys.
      const order = compareKey(data, this.offset(near), key, skip);
      if (order === 0) return near;
      if (order < 0) low = near + 1;
      else high = near;
      if (low === high) return ~low;
      const next = order < 0 ? low : high - 1;
      const nextOrder = compareKey(data, this.offset(next), key, skip);
      if (nextOrder === 0) return next;
      if (nextOrder < 0) low = next + 1;
      else high = next;
    } else this.prefetch();
    while (low < high) {
      const middle = (low + high) >> 1;
      const slot = firstSlot - middle * slotBytes;
      const other = data.getInt32(slot, true);
      const order =
        other < head ? -1 : other > head ? 1 : compareKey(data, data.getInt32(slot + 4, true) & offsetMask, key, skip);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return ~low;
  }

  /** Reads every cache line of the slots. These misses overlap, whereas those of a binary search follow one another. */
  private prefetch(): void {
    const { data, firstSlot } = this;
    let bits = data.getUint8(Math.min(this.used, firstSlot));
    for (let at = firstSlot - (this.count - 1) * slotBytes; at <= firstSlot; at += cacheLineBytes)
      bits |= data.getUint8(at);
    prefetched.bits = bits;
  }

  insert(index: number, source: DataView, from: number, sizeBytes: number): void {
    this.risenBytes = index === this.risingSlot ? Math.min(this.risenBytes + sizeBytes, risenBytesMax) : 0;
    this.risingSlot = index + 1;
    const at = this.allocate(sizeBytes);
    const { data, block, firstSlot } = this;
    const slot = firstSlot - index * slotBytes;
    const lastSlot = firstSlot - (this.count - 1) * slotBytes;
    if (index < this.count) block.bytes.copyWithin(lastSlot - slotBytes, lastSlot, slot + slotBytes);
    copyRange(data, at, source, from, sizeBytes);
    data.setInt32(slot, headOfRecord(source, from, this.skip), true);
    // Inherit the previous record's `clearedFlag`, because the deleted keys may lie on either side of the new record.
    const cleared = index > 0 ? this.word(index - 1) & clearedFlag : this.startCleared > 0 ? clearedFlag : 0;
    data.setInt32(slot + 4, at | writtenFlag | cleared | (this.generation << generationShift), true);
    this.liveBytes += sizeBytes + slotBytes;
    this.count += 1;
    block.stamp += 1;
  }

  /**
   * The capacity to allocate for a page that needs `neededBytes` now. Inserts in ascending order fill one page until it
   * splits, which would copy it to a larger block five times. So the page gets extra space: a sixteenth of what such
   * inserts have added, which wastes little if they soon stop.
   */
  private expectedBytes(neededBytes: number): number {
    return Math.max(neededBytes, Math.min(neededBytes + (this.risenBytes >> 4), pageBytesMax));
  }

  /** A new page with the records of the slots `from` to `to`, which take `liveBytes`. */
  part(owner: Edit, { low, high }: KeyRange, from: number, to: number, liveBytes: number): Page {
    const isRising = from < this.risingSlot && this.risingSlot <= to;
    const page = new Page(owner, low, high, isRising ? this.expectedBytes(liveBytes) : liveBytes, this.isGap);
    if (isRising) {
      page.risingSlot = this.risingSlot - from;
      page.risenBytes = this.risenBytes;
    }
    return page.append(this, from, to);
  }

  /** Makes space for one more record and its slot, and returns the record's offset. */
  private allocate(sizeBytes: number): number {
    const { holeAt } = this;
    if (holeAt >= 0 && sizeBytes === this.holeBytes && this.freeBytes() >= slotBytes) {
      this.holeAt = this.data.getInt32(holeAt, true);
      return holeAt;
    }
    if (this.freeBytes() < sizeBytes + slotBytes)
      this.resize(this.expectedBytes(this.liveBytes + sizeBytes + slotBytes));
    this.used += sizeBytes;
    return this.used - sizeBytes;
  }

  /** Replaces a record with one that has the same key. */
  replace(index: number, source: DataView, from: number, sizeBytes: number): void {
    const word = this.word(index);
    let at = word & offsetMask;
    const oldBytes = recordBytes(this.data, at);
    if (sizeBytes > oldBytes) {
      if (this.freeBytes() < sizeBytes) {
        this.remove(index);
        this.insert(index, source, from, sizeBytes);
        return;
      }
      at = this.used;
      this.used += sizeBytes;
    }
    this.setWord(index, at | writtenFlag | (word & clearedFlag) | (this.generation << generationShift));
    copyRange(this.data, at, source, from, sizeBytes);
    this.liveBytes += sizeBytes - oldBytes;
    this.block.stamp += 1;
  }

  remove(index: number): void {
    const { block, firstSlot } = this;
    const at = this.offset(index);
    const sizeBytes = recordBytes(this.data, at);
    this.data.setInt32(at, sizeBytes === this.holeBytes ? this.holeAt : -1, true);
    this.holeAt = at;
    this.holeBytes = sizeBytes;
    this.liveBytes -= sizeBytes + slotBytes;
    this.count -= 1;
    this.risenBytes = 0;
    this.markCleared(index - 1, this.generation);
    const lastSlot = firstSlot - this.count * slotBytes;
    if (index < this.count) block.bytes.copyWithin(lastSlot + slotBytes, lastSlot, firstSlot - index * slotBytes);
    block.stamp += 1;
  }

  /** Moves to a smaller block once a quarter of this one is unused. */
  shrink(): void {
    const sizeBytes = this.firstSlot + endBytes;
    if (4 * this.liveBytes < 3 * sizeBytes && blockBytes(withSlack(this.liveBytes)) < sizeBytes) {
      this.risenBytes = 0;
      this.resize(this.liveBytes);
    }
  }

  /** Appends the records of the source's slots `from` to `to`. Their keys are above all others, and they fit. */
  append(source: Page, from: number, to: number): this {
    const cleared = source.clearedIn(from - 1);
    this.generation = Math.max(this.generation, source.generation);
    if (cleared > 0) this.markCleared(this.count - 1, this.generation);
    this.appendSlots(source.data, source.firstSlot, from, to, source.skip);
    return this;
  }

  /** Gives a new page its records, which ascend and fit. */
  fill(records: readonly MarkedRecord[], startCleared: number): this {
    this.startCleared = startCleared;
    this.generation = startCleared;
    let span = this.data;
    let spanFrom = 0;
    let spanBytes = 0;
    for (const { data, at, written, cleared } of records) {
      if (data !== span || at !== spanFrom + spanBytes) {
        copyRange(this.data, this.used - spanBytes, span, spanFrom, spanBytes);
        span = data;
        spanFrom = at;
        spanBytes = 0;
      }
      const sizeBytes = recordBytes(data, at);
      const generation = Math.max(written, cleared);
      const flags = (written > 0 ? writtenFlag : 0) | (cleared > 0 ? clearedFlag : 0);
      this.addSlot(headOfRecord(data, at, this.skip), flags | (generation << generationShift), sizeBytes);
      this.generation = Math.max(this.generation, generation);
      spanBytes += sizeBytes;
    }
    assert(this.count === records.length && this.freeBytes() >= 0, 'a page is filled once, with records that fit');
    copyRange(this.data, this.used - spanBytes, span, spanFrom, spanBytes);
    return this;
  }

  private addSlot(head: number, marks: number, sizeBytes: number): void {
    const slot = this.firstSlot - this.count * slotBytes;
    this.data.setInt32(slot, head, true);
    this.data.setInt32(slot + 4, this.used | marks, true);
    this.used += sizeBytes;
    this.liveBytes += sizeBytes + slotBytes;
    this.count += 1;
  }

  private appendSlots(source: DataView, firstSlot: number, from: number, to: number, sourceSkip: number): void {
    const { data, skip } = this;
    // Records that are adjacent in the source are copied together.
    let spanFrom = 0;
    let spanBytes = 0;
    for (let index = from; index < to; index++) {
      const sourceSlot = firstSlot - index * slotBytes;
      const word = source.getInt32(sourceSlot + 4, true);
      const at = word & offsetMask;
      if (at !== spanFrom + spanBytes) {
        copyRange(data, this.used - spanBytes, source, spanFrom, spanBytes);
        spanFrom = at;
        spanBytes = 0;
      }
      const sizeBytes = recordBytes(source, at);
      const head = skip === sourceSkip ? source.getInt32(sourceSlot, true) : headOfRecord(source, at, skip);
      this.addSlot(head, word & ~offsetMask, sizeBytes);
      spanBytes += sizeBytes;
    }
    assert(this.freeBytes() >= 0, 'appended records fit into the page');
    copyRange(data, this.used - spanBytes, source, spanFrom, spanBytes);
  }

  private freeBytes(): number {
    return this.firstSlot - (this.count - 1) * slotBytes - this.used;
  }

  /** Moves the current records to a block that fits `liveBytes`. */
  private resize(liveBytes: number): void {
    const { block, firstSlot, count, used } = this;
    this.block = takeBlock(withSlack(liveBytes));
    this.data = this.block.data;
    this.firstSlot = this.block.bytes.length - endBytes;
    this.holeAt = -1;
    const slotsBytes = count * slotBytes;
    if (used + slotsBytes === this.liveBytes) {
      const slotsAt = slotBytes - slotsBytes;
      copyRange(this.data, 0, block.data, 0, used);
      copyRange(this.data, this.firstSlot + slotsAt, block.data, firstSlot + slotsAt, slotsBytes);
    } else {
      this.count = 0;
      this.used = 0;
      this.liveBytes = 0;
      this.appendSlots(block.data, firstSlot, 0, count, this.skip);
    }
    releaseBlock(block);
  }
}
