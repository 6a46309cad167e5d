import { assert, encodeUtf8Into } from '@kimberlite/base';

/** Bytes of a shared buffer. A result that is kept keeps all of its slab alive, so slabs are small. */
export const slabBytes = 16_384;
/** Bytes up to which a loop copies faster than a view and `set`. */
const loopBytesMax = 64;

/**
 * Writes short-lived byte strings one after another into shared buffers, because allocating a buffer costs more than
 * encoding a call. Results are never overwritten. Numbers are big-endian.
 */
export class SlabWriter {
  #buffer = new ArrayBuffer(0);
  #bytes = new Uint8Array(this.#buffer);
  #data = new DataView(this.#buffer);
  #start = 0;
  #at = 0;

  /** Starts a result of at most `bytesMax` bytes, and discards one that was not finished. */
  begin(bytesMax: number): void {
    if (this.#start + bytesMax > this.#bytes.length) this.#replaceSlab(Math.max(bytesMax, slabBytes));
    this.#at = this.#start;
  }

  finish(): Uint8Array {
    assert(this.#at <= this.#bytes.length, 'the result fits');
    const result = new Uint8Array(this.#buffer, this.#start, this.#at - this.#start);
    this.#start = this.#at;
    if (this.#bytes.length > slabBytes) this.#replaceSlab(0);
    return result;
  }

  #replaceSlab(sizeBytes: number): void {
    this.#buffer = new ArrayBuffer(sizeBytes);
    this.#bytes = new Uint8Array(this.#buffer);
    this.#data = new DataView(this.#buffer);
    this.#start = 0;
  }

  skip(count: number): void {
    this.#at += count;
  }

  u8(value: number): void {
    this.#bytes[this.#at++] = value;
  }

  u16(value: number): void {
    this.#data.setUint16(this.#at, value);
    this.#at += 2;
  }

  u32(value: number): void {
    this.#data.setUint32(this.#at, value);
    this.#at += 4;
  }

  /** A safe integer. */
  i64(value: number): void {
    this.#data.setInt32(this.#at, Math.floor(value / 0x1_0000_0000));
    this.#data.setInt32(this.#at + 4, value | 0);
    this.#at += 8;
  }

  bigint(value: bigint): void {
    this.#data.setBigInt64(this.#at, value);
    this.#at += 8;
  }

  f64(value: number): void {
    this.#data.setFloat64(this.#at, value);
    this.#at += 8;
  }

  /** UTF-8 after its length in 32 bits. Takes at most three bytes per UTF-16 unit. */
  text(text: string): void {
    const end = encodeUtf8Into(text, this.#bytes, this.#at + 4);
    this.#data.setUint32(this.#at, end - this.#at - 4);
    this.#at = end;
  }

  raw(source: Uint8Array): void {
    this.#bytes.set(source, this.#at);
    this.#at += source.length;
  }

  range(source: Uint8Array, from: number, to: number): void {
    if (to - from > loopBytesMax) return this.raw(source.subarray(from, to));
    const bytes = this.#bytes;
    let at = this.#at;
    for (let i = from; i < to; i++) bytes[at++] = source[i] as number;
    this.#at = at;
  }
}
