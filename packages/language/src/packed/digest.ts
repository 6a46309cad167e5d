import { assert } from '@kimberlite/base';
import type { Lanes } from '../values/value.ts';

// The state hash is a sum modulo 2^128 of one 128-bit hash per (part, key, value), so adding or removing an entry
// hashes only that entry, and the order of changes does not matter. Entries are hashed with MurmurHash3 x86_128
// (Appleby, public domain) with four seeds. It only has to detect corruption and bugs, because replicas trust each
// other. Prepares are protected by SHA-256.

/**
 * A reused buffer for the character codes of a hash in hex. Concatenating the digits one by one would make V8 build a
 * rope many times the string's size.
 */
const hexUnits = new Array<number>(32).fill(0);

/** The carry out of a 32-bit sum. It has no branch, because the processor cannot predict the carries of hashes. */
const carry = (x: number, y: number, sum: number): number => ((x & y) | ((x | y) & ~sum)) >>> 31;

/** A sum of hashes. Mutable; copy before sharing. */
export class Digest implements Lanes {
  a: number;
  b: number;
  c: number;
  d: number;

  constructor(a = 0, b = 0, c = 0, d = 0) {
    this.a = a | 0;
    this.b = b | 0;
    this.c = c | 0;
    this.d = d | 0;
  }

  copy(): Digest {
    return new Digest(this.a, this.b, this.c, this.d);
  }

  /** The inverse of `hex`. */
  static fromHex(hex: string): Digest {
    const lane = (at: number): number => Number.parseInt(hex.slice(at, at + 8), 16);
    return new Digest(lane(24), lane(16), lane(8), lane(0));
  }

  /** this := the hash stored at `at` by `PackedWriter.lanes`. */
  read(data: DataView, at: number): this {
    this.a = data.getInt32(at);
    this.b = data.getInt32(at + 4);
    this.c = data.getInt32(at + 8);
    this.d = data.getInt32(at + 12);
    return this;
  }

  /** this := the hash of a range, after which `hashSlackBytes` must be readable. */
  hash(seed: Lanes, data: DataView, from: number, to: number): this {
    hashInto(this, seed, data, from, to);
    return this;
  }

  /** this := this + other (mod 2^128). */
  add(other: Lanes): void {
    const a = (this.a + other.a) | 0;
    const b = (this.b + other.b + carry(this.a, other.a, a)) | 0;
    const c = (this.c + other.c + carry(this.b, other.b, b)) | 0;
    this.d = (this.d + other.d + carry(this.c, other.c, c)) | 0;
    this.a = a;
    this.b = b;
    this.c = c;
  }

  /** this := this - other (mod 2^128). */
  subtract(other: Lanes): void {
    const a = (this.a - other.a) | 0;
    const b = (this.b - other.b - carry(a, other.a, this.a)) | 0;
    const c = (this.c - other.c - carry(b, other.b, this.b)) | 0;
    this.d = (this.d - other.d - carry(c, other.c, this.c)) | 0;
    this.a = a;
    this.b = b;
    this.c = c;
  }

  /** 32 lower-case hex digits, most significant first. */
  hex(): string {
    let at = 0;
    for (const lane of [this.d, this.c, this.b, this.a]) {
      for (let shift = 28; shift >= 0; shift -= 4) {
        const digit = (lane >>> shift) & 15;
        hexUnits[at++] = digit < 10 ? 48 + digit : 87 + digit;
      }
    }
    assert(at === hexUnits.length, '128 bits are 32 hex digits');
    return Reflect.apply(String.fromCharCode, null, hexUnits);
  }
}

/**
 * The zero hash. Never modify it. It is not frozen, because that would give it another hidden class than other digests.
 */
export const zeroDigest: Lanes = new Digest();

export const isSameHash = (x: Lanes, y: Lanes): boolean => x.a === y.a && x.b === y.b && x.c === y.c && x.d === y.d;

const rotl = (x: number, r: number): number => (x << r) | (x >>> (32 - r));

function finalMix(x: number): number {
  let h = x;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

const c1 = 0x239b961b;
const c2 = 0xab0e9789;
const c3 = 0x38b34ae5;
const c4 = 0xa1e38b93;

/** The little-endian i32 at `at`, of which the first `left` bytes count. */
function readPartly(data: DataView, at: number, left: number): number {
  if (left <= 0) return 0;
  const value = data.getInt32(at, true);
  return left >= 4 ? value : value & ((1 << (left * 8)) - 1);
}

/** Bytes that must be readable after a hashed range. Their content does not affect the hash. */
export const hashSlackBytes = 15;

/**
 * Hashes the bytes from `from` to `to` into `out`, seeded with `seed`. Bytes of the last block that are missing count
 * as 0.
 */
function hashInto(out: Digest, seed: Lanes, data: DataView, from: number, to: number): void {
  assert(from <= to, 'a hashed range does not end before it starts');
  let h1 = seed.a;
  let h2 = seed.b;
  let h3 = seed.c;
  let h4 = seed.d;
  // The steps appear twice on purpose: one loop that also takes the last, partial block needs about 30% more time for a
  // typical row. `| 0` spares the checks for overflow.
  let i = from;
  for (const last = to - 16; i <= last; i = (i + 16) | 0) {
    const k1 = data.getInt32(i, true);
    const k2 = data.getInt32((i + 4) | 0, true);
    const k3 = data.getInt32((i + 8) | 0, true);
    const k4 = data.getInt32((i + 12) | 0, true);
    h1 ^= Math.imul(rotl(Math.imul(k1, c1), 15), c2);
    h1 = (Math.imul((rotl(h1, 19) + h2) | 0, 5) + 0x561ccd1b) | 0;
    h2 ^= Math.imul(rotl(Math.imul(k2, c2), 16), c3);
    h2 = (Math.imul((rotl(h2, 17) + h3) | 0, 5) + 0x0bcaa747) | 0;
    h3 ^= Math.imul(rotl(Math.imul(k3, c3), 17), c4);
    h3 = (Math.imul((rotl(h3, 15) + h4) | 0, 5) + 0x96cd1c35) | 0;
    h4 ^= Math.imul(rotl(Math.imul(k4, c4), 18), c1);
    h4 = (Math.imul((rotl(h4, 13) + h1) | 0, 5) + 0x32ac3b17) | 0;
  }
  if (i < to) {
    const left = to - i;
    const k1 = readPartly(data, i, left);
    const k2 = readPartly(data, i + 4, left - 4);
    const k3 = readPartly(data, i + 8, left - 8);
    const k4 = readPartly(data, i + 12, left - 12);
    h1 ^= Math.imul(rotl(Math.imul(k1, c1), 15), c2);
    h1 = (Math.imul((rotl(h1, 19) + h2) | 0, 5) + 0x561ccd1b) | 0;
    h2 ^= Math.imul(rotl(Math.imul(k2, c2), 16), c3);
    h2 = (Math.imul((rotl(h2, 17) + h3) | 0, 5) + 0x0bcaa747) | 0;
    h3 ^= Math.imul(rotl(Math.imul(k3, c3), 17), c4);
    h3 = (Math.imul((rotl(h3, 15) + h4) | 0, 5) + 0x96cd1c35) | 0;
    h4 ^= Math.imul(rotl(Math.imul(k4, c4), 18), c1);
    h4 = (Math.imul((rotl(h4, 13) + h1) | 0, 5) + 0x32ac3b17) | 0;
  }
  const length = to - from;
  h1 ^= length;
  h2 ^= length;
  h3 ^= length;
  h4 ^= length;
  h1 = (h1 + h2 + h3 + h4) | 0;
  h2 = (h2 + h1) | 0;
  h3 = (h3 + h1) | 0;
  h4 = (h4 + h1) | 0;
  h1 = finalMix(h1);
  h2 = finalMix(h2);
  h3 = finalMix(h3);
  h4 = finalMix(h4);
  h1 = (h1 + h2 + h3 + h4) | 0;
  out.a = h1;
  out.b = (h2 + h1) | 0;
  out.c = (h3 + h1) | 0;
  out.d = (h4 + h1) | 0;
}
