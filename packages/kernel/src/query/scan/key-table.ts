import { cellEnd } from '@kimberlite/language/packed';
import type { Cells } from '../../conditions/cells.ts';
import type { Effort } from '../plan/effort.ts';

/** The array, or a copy of it with at least this length. */
export function withLength<A extends Uint8Array | Int32Array | Float64Array>(array: A, length: number): A {
  if (length <= array.length) return array;
  const longer = new (array.constructor as new (length: number) => A)(Math.max(length, 2 * array.length));
  longer.set(array);
  return longer;
}

/** Per key: where its bytes start, its owner, its hash, and the next key in its bucket plus one. */
const [startField, ownerField, hashField, nextField, fields] = [0, 1, 2, 3, 4];

/**
 * Numbers distinct combinations of cells in order of appearance, outside the object heap. It grows by linear hashing,
 * one bucket at a time, so no insert rehashes the whole table.
 */
export class KeyTable {
  size = 0;
  private bytes = new Uint8Array(64);
  /** `fields` numbers for each key. One further entry holds the offset at which the next key's bytes will start. */
  private keys = new Int32Array(2 * fields);
  /** The first key of each bucket, plus one. */
  private buckets = new Int32Array(16);
  /** The table has `mask + 1 + split` buckets. Those below `split` use one more bit of the hash. */
  private mask = 15;
  private split = 0;
  private readonly effort: Effort;

  constructor(effort: Effort) {
    this.effort = effort;
  }

  /** The packed cells of a key. They are valid until the next `add`. */
  cellsOf(id: number): Uint8Array {
    return this.bytes.subarray(this.keys[id * fields + startField], this.keys[(id + 1) * fields + startField]);
  }

  /**
   * Returns the number of the key made of these cells, and adds the key with the next number if it is new. `owner` is a
   * namespace: equal cells with different owners are different keys.
   */
  add(owner: number, cells: Cells, places: readonly number[]): number {
    const { data, offsets } = cells;
    const start = this.keys[this.size * fields + startField] as number;
    let end = start;
    let hash = owner;
    for (const place of places) {
      const from = offsets[place] as number;
      const to = cellEnd(data, from);
      if (end + to - from > this.bytes.length) this.bytes = withLength(this.bytes, end + to - from);
      const { bytes } = this;
      for (let at = from; at < to; at++) {
        const byte = data.getUint8(at);
        bytes[end++] = byte;
        hash = Math.imul(hash ^ byte, 0x01000193);
      }
    }
    cells.bytesRead += end - start;
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
    hash ^= hash >>> 13;
    const bucket = (hash & this.mask) < this.split ? hash & (2 * this.mask + 1) : hash & this.mask;
    const { keys } = this;
    for (let id = (this.buckets[bucket] as number) - 1; id >= 0; id = (keys[id * fields + nextField] as number) - 1) {
      this.effort.work += 1;
      const at = id * fields;
      if (keys[at + hashField] === hash && keys[at + ownerField] === owner && this.equals(id, start, end)) return id;
    }
    return this.insert(owner, hash, bucket, end - start);
  }

  private equals(id: number, start: number, end: number): boolean {
    const { bytes, keys } = this;
    let at = keys[id * fields + startField] as number;
    if ((keys[(id + 1) * fields + startField] as number) - at !== end - start) return false;
    for (let other = start; other < end; other++) if (bytes[at++] !== bytes[other]) return false;
    return true;
  }

  private insert(owner: number, hash: number, bucket: number, length: number): number {
    const id = this.size++;
    const at = id * fields;
    this.keys = withLength(this.keys, at + 2 * fields);
    const { keys } = this;
    keys[at + ownerField] = owner;
    keys[at + hashField] = hash;
    keys[at + fields + startField] = (keys[at + startField] as number) + length;
    this.link(id, bucket);
    this.effort.memoryBytes += length + (fields + 1) * Int32Array.BYTES_PER_ELEMENT;
    this.effort.work += 4;
    if (this.size > this.mask + this.split) this.splitBucket();
    return id;
  }

  private link(id: number, bucket: number): void {
    this.keys[id * fields + nextField] = this.buckets[bucket] as number;
    this.buckets[bucket] = id + 1;
  }

  private splitBucket(): void {
    const wideMask = 2 * this.mask + 1;
    this.buckets = withLength(this.buckets, wideMask + 1);
    let id = (this.buckets[this.split] as number) - 1;
    this.buckets[this.split] = 0;
    while (id >= 0) {
      const next = (this.keys[id * fields + nextField] as number) - 1;
      this.link(id, (this.keys[id * fields + hashField] as number) & wideMask);
      id = next;
    }
    if (this.split++ < this.mask) return;
    this.mask = wideMask;
    this.split = 0;
  }
}
