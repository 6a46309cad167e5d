import { assert, encodeUtf8Into } from '@kimberlite/base';

// MessagePack allows several encodings of one value, and a library may change its choice between releases. Bytes that
// replicas hash or count come from this writer instead. Its output is part of protocol version 2.

/** Bytes of the reused buffer: enough for the reply to a full batch of writes. */
const initialBytes = 65_536;
/** Bytes of the longest header: a token and a 32-bit length. */
const headerBytesMax = 5;

class StableWriter {
  #bytes = new Uint8Array(initialBytes);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;

  pack(value: unknown, reservedBytes: number): Uint8Array {
    this.#at = reservedBytes;
    this.#value(value);
    return this.#bytes.slice(0, this.#at);
  }

  #reserve(count: number): void {
    if (this.#at + count <= this.#bytes.length) return;
    const larger = new Uint8Array(2 * (this.#at + count));
    larger.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }

  /** Writes a token and a big-endian integer of `size` bytes. */
  #token(token: number, size = 0, integer = 0): void {
    this.#bytes[this.#at++] = token;
    for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) this.#bytes[this.#at++] = integer >>> shift;
  }

  /** Uses the shortest of three consecutive tokens, which take 8, 16 and 32 bits. */
  #unsigned(token8: number, integer: number): void {
    if (integer < 0x100) this.#token(token8, 1, integer);
    else if (integer < 0x1_0000) this.#token(token8 + 1, 2, integer);
    else this.#token(token8 + 2, 4, integer);
  }

  #container(fixedToken: number, token16: number, count: number): void {
    if (count < 16) this.#token(fixedToken | count);
    else if (count < 0x1_0000) this.#token(token16, 2, count);
    else this.#token(token16 + 1, 4, count);
  }

  /** Recursion is bounded by the nesting limit that validation puts on values. */
  #value(value: unknown): void {
    this.#reserve(9);
    if (typeof value === 'number') this.#number(value);
    else if (typeof value === 'boolean') this.#token(value ? 0xc3 : 0xc2);
    else if (value === null || value === undefined) this.#token(0xc0);
    else if (typeof value === 'string') this.#text(value);
    else if (typeof value === 'bigint') {
      this.#token(value < 2n ** 63n ? 0xd3 : 0xcf);
      this.#view.setBigInt64(this.#at, value);
      this.#at += 8;
    } else if (Array.isArray(value)) {
      this.#container(0x90, 0xdc, value.length);
      for (const item of value) this.#value(item);
    } else if (value instanceof Uint8Array) {
      this.#unsigned(0xc4, value.length);
      this.#reserve(value.length);
      this.#bytes.set(value, this.#at);
      this.#at += value.length;
    } else {
      assert(typeof value === 'object', 'only plain data is packed');
      const names = Object.keys(value);
      this.#container(0x80, 0xde, names.length);
      for (const name of names) {
        this.#text(name);
        this.#value((value as Record<string, unknown>)[name]);
      }
    }
  }

  /** Integers beyond 32 bits are written as floats, because readers turn 64-bit integers into bigints. */
  #number(value: number): void {
    if (value >>> 0 === value) {
      if (value < 0x80) this.#token(value);
      else this.#unsigned(0xcc, value);
    } else if ((value | 0) === value) {
      if (value >= -0x20) this.#token(value & 0xff);
      else if (value >= -0x80) this.#token(0xd0, 1, value);
      else if (value >= -0x8000) this.#token(0xd1, 2, value);
      else this.#token(0xd2, 4, value);
    } else {
      this.#token(0xcb);
      this.#view.setFloat64(this.#at, value);
      this.#at += 8;
    }
  }

  #text(text: string): void {
    this.#reserve(headerBytesMax + 3 * text.length);
    // A text of up to ten UTF-16 units always has a one-byte header, so write it in its final place. A longer text is
    // moved once the size of its header is known.
    const start = this.#at + (text.length <= 10 ? 1 : headerBytesMax);
    const length = encodeUtf8Into(text, this.#bytes, start) - start;
    if (length < 32) this.#token(0xa0 | length);
    else this.#unsigned(0xd9, length);
    if (this.#at !== start) this.#bytes.copyWithin(this.#at, start, start + length);
    this.#at += length;
  }
}

const writer = new StableWriter();

/**
 * Encodes plain data into a buffer of its own, after `reservedBytes` that the caller overwrites. Members keep their
 * order, and `undefined` becomes null.
 */
export const packStable = (value: unknown, reservedBytes = 0): Uint8Array => writer.pack(value, reservedBytes);
