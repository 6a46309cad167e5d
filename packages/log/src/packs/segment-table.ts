import { assert, type Checksum, FixedWriter } from '@kimberlite/base';
import { nameBytes, packEntriesMax, packEntryBits, packEntryBytes } from '../format/pack-file.ts';
import type { Pack, Place } from './pack.ts';

/**
 * The number of shards of the table. Each grows separately, so with 1 TiB of segments a growth step rehashes about
 * 100,000 names instead of all of them.
 */
const shardCount = 1024;
const loadMax = 0.8;
/** The ratio between successive sizes of a shard. */
const growth = 1.28;
const packsMax = 2 ** (32 - packEntryBits);
const entryMask = packEntriesMax - 1;
const noSlots = new Int32Array(0);
assert((shardCount & (shardCount - 1)) === 0, 'a mask selects the shard');

const homeOf = (word: number, slots: Int32Array): number => (word >>> 2) % slots.length;
const after = (at: number, slots: Int32Array): number => (at + 1 === slots.length ? 0 : at + 1);

/**
 * The number of slots for a shard with `count` names. Shards fill at the same rate, so each has its own series of
 * sizes. Otherwise they would all have to grow at once.
 */
function slotsFor(shard: number, count: number): number {
  let slots = 1 + ((growth - 1) * shard) / shardCount;
  while (slots * loadMax < count) slots *= growth;
  return Math.ceil(slots) + 4;
}

/**
 * Maps a name to its copies, by linear probing. A slot holds only a pack's id and an entry's number, because the name
 * is in that pack's index. A name's first word selects the shard, and its second the slot.
 */
export class SegmentTable {
  /** The memory of the slots and the packs' indexes. */
  sizeBytes = 0;
  /** By id. Id 0 is unused, so that 0 is an empty slot. */
  private readonly packs: (Pack | null)[] = [null];
  private readonly shards: Int32Array[] = new Array<Int32Array>(shardCount).fill(noSlots);
  private readonly counts = new Int32Array(shardCount);
  private readonly wanted = new Uint8Array(nameBytes);
  private readonly wantedView = new DataView(this.wanted.buffer);

  /** Sizes the shards for that many more names at once. */
  reserve(names: number): void {
    if (names < shardCount) return;
    for (const [shard, count] of this.counts.entries()) this.fit(shard, count + names / shardCount);
  }

  add(pack: Pack): void {
    const free = this.packs.indexOf(null, 1);
    const id = free < 0 ? this.packs.length : free;
    assert(id < packsMax, 'merging keeps the number of packs within its bound');
    this.packs[id] = pack;
    this.sizeBytes += pack.index.length;
    for (let entry = 0; entry < pack.count; entry++) {
      const slot = (id << packEntryBits) | entry;
      const shard = this.word(slot, 0) & (shardCount - 1);
      const count = (this.counts[shard] as number) + 1;
      this.counts[shard] = count;
      this.insert(this.fit(shard, count), slot);
    }
  }

  remove(pack: Pack): void {
    const id = this.packs.indexOf(pack);
    assert(id > 0, 'a pack is removed once');
    for (let entry = 0; entry < pack.count; entry++) {
      const slot = (id << packEntryBits) | entry;
      const shard = this.word(slot, 0) & (shardCount - 1);
      this.counts[shard] = (this.counts[shard] as number) - 1;
      this.delete(this.shards[shard] as Int32Array, slot);
    }
    this.packs[id] = null;
    this.sizeBytes -= pack.index.length;
  }

  /** Every copy, including damaged ones, newest first. */
  find(name: Checksum): Place[] {
    new FixedWriter(this.wanted).hex128(name);
    const places: Place[] = [];
    const slots = this.shards[this.wantedView.getInt32(0, true) & (shardCount - 1)] as Int32Array;
    if (slots.length === 0) return places;
    for (let at = homeOf(this.wantedView.getInt32(4, true), slots); slots[at] !== 0; at = after(at, slots)) {
      const slot = slots[at] as number;
      if (this.isWanted(slot)) places.push({ pack: this.packOf(slot), entry: slot & entryMask });
    }
    return places.length > 1 ? places.sort((a, b) => b.pack.sequence - a.pack.sequence) : places;
  }

  private isWanted(slot: number): boolean {
    for (let i = 0; i < nameBytes / 4; i++)
      if (this.word(slot, i) !== this.wantedView.getInt32(4 * i, true)) return false;
    return true;
  }

  private packOf(slot: number): Pack {
    return this.packs[slot >>> packEntryBits] as Pack;
  }

  private word(slot: number, number: number): number {
    return this.packOf(slot).view.getInt32((slot & entryMask) * packEntryBytes + 4 * number, true);
  }

  private fit(shard: number, count: number): Int32Array {
    const slots = this.shards[shard] as Int32Array;
    if (count <= slots.length * loadMax) return slots;
    const grown = new Int32Array(slotsFor(shard, count));
    this.sizeBytes += grown.byteLength - slots.byteLength;
    for (const slot of slots) if (slot !== 0) this.insert(grown, slot);
    this.shards[shard] = grown;
    return grown;
  }

  private insert(slots: Int32Array, slot: number): void {
    let at = homeOf(this.word(slot, 1), slots);
    while (slots[at] !== 0) at = after(at, slots);
    slots[at] = slot;
  }

  /** Removes a slot, and moves later slots into the hole so that linear probing does not stop there too early. */
  private delete(slots: Int32Array, slot: number): void {
    const { length } = slots;
    let hole = homeOf(this.word(slot, 1), slots);
    while (slots[hole] !== slot) hole = after(hole, slots);
    for (let at = after(hole, slots); slots[at] !== 0; at = after(at, slots)) {
      const home = homeOf(this.word(slots[at] as number, 1), slots);
      if ((at - home + length) % length < (at - hole + length) % length) continue;
      slots[hole] = slots[at] as number;
      hole = at;
    }
    slots[hole] = 0;
  }
}
