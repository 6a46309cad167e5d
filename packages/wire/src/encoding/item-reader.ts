// Tokens of MessagePack.
export const nil = 0xc0;
export const float64 = 0xcb;
/**
 * MessagePack's tokens for an 8-bit unsigned integer, and for a string with an 8-bit length. Adding 1 or 2 to either
 * gives the token for 16 or 32 bits.
 */
export const uint8 = 0xcc;
export const text8 = 0xd9;

const floatBits = /* @__PURE__ */ new DataView(/* @__PURE__ */ new ArrayBuffer(16));

/** Reads a flat MessagePack value item by item. What is not of the expected kind, or is cut off, is read as NaN. */
export class ItemReader {
  at: number;
  private readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array, at: number) {
    this.bytes = bytes;
    this.at = at;
  }

  byte(): number {
    return this.bytes[this.at++] ?? Number.NaN;
  }

  number(): number {
    const token = this.byte();
    if (token !== float64) return token < 0x80 ? token : this.sized(token - uint8);
    for (let i = 0; i < 8; i++) floatBits.setUint8(i, this.byte());
    return this.at <= this.bytes.length ? floatBits.getFloat64(0) : Number.NaN;
  }

  /** Skips a string, and returns the offset of its first byte. Afterwards, `at` is its end. */
  text(): number {
    const token = this.byte();
    const length = token >= 0xa0 && token < nil ? token - 0xa0 : this.sized(token - text8);
    const from = this.at;
    if (!(from + length <= this.bytes.length)) return Number.NaN;
    this.at += length;
    return from;
  }

  private sized(exponent: number): number {
    if (!(exponent >= 0 && exponent <= 2)) return Number.NaN;
    let value = 0;
    for (let i = 1 << exponent; i > 0; i--) value = value * 256 + this.byte();
    return value;
  }
}
