const floatBits = new DataView(new ArrayBuffer(8));

export const i32At = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) << 24) |
  ((bytes[at + 1] as number) << 16) |
  ((bytes[at + 2] as number) << 8) |
  (bytes[at + 3] as number);

/**
 * Reads big-endian fields from untrusted bytes. Never throws: after malformed input `failed` is true and results are
 * meaningless, so a decoder checks it before it uses them. It avoids a DataView, which costs more to create than a call
 * costs to read.
 */
export class ByteReader {
  readonly bytes: Uint8Array;
  at: number;
  failed = false;

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes;
    this.at = at;
  }

  /** Whether all bytes were read without a failure. */
  get isComplete(): boolean {
    return !this.failed && this.at === this.bytes.length;
  }

  fail(): null {
    this.failed = true;
    this.at = this.bytes.length;
    return null;
  }

  /** Skips `length` bytes and returns the offset of the first. Afterwards, `at` is their end. */
  take(length: number): number {
    const { at } = this;
    if (length > this.bytes.length - at) this.fail();
    else this.at = at + length;
    return at;
  }

  u8(): number {
    return this.bytes[this.take(1)] ?? 0;
  }

  u16(): number {
    return (this.u8() << 8) | this.u8();
  }

  i32(): number {
    const at = this.take(4);
    return this.failed ? 0 : i32At(this.bytes, at);
  }

  u32(): number {
    return this.i32() >>> 0;
  }

  /** A safe integer. */
  i64(): number {
    const at = this.take(8);
    if (this.failed) return 0;
    const high = i32At(this.bytes, at);
    const low = i32At(this.bytes, at + 4);
    if (high === low >> 31) return low;
    const value = high * 0x1_0000_0000 + (low >>> 0);
    if (!Number.isSafeInteger(value)) this.fail();
    return value;
  }

  /** A safe integer that is not negative. */
  natural(): number {
    const value = this.i64();
    if (value < 0) this.fail();
    return value;
  }

  bigint(): bigint {
    return (BigInt(this.i32()) << 32n) + BigInt(this.u32());
  }

  f64(): number {
    floatBits.setInt32(0, this.i32());
    floatBits.setInt32(4, this.i32());
    return floatBits.getFloat64(0);
  }
}

let last = {
  buffer: null as ArrayBufferLike | null,
  bytes: /* @__PURE__ */ new Uint8Array(0) as Uint8Array,
  data: floatBits as DataView,
};

/**
 * Returns a reader positioned at offset `at` of the body, and a DataView that uses the same offsets. Both cover the
 * body's whole underlying buffer, so that successive queries in that buffer can reuse them. They can therefore read
 * past the body, and the caller must reject a parse that does not stop exactly at `end`.
 */
export function viewOf(
  body: Uint8Array,
  at: number,
): { readonly reader: ByteReader; readonly data: DataView; readonly end: number } {
  const { buffer, byteOffset } = body;
  if (last.buffer !== buffer) last = { buffer, bytes: new Uint8Array(buffer), data: new DataView(buffer) };
  return { reader: new ByteReader(last.bytes, byteOffset + at), data: last.data, end: byteOffset + body.length };
}
