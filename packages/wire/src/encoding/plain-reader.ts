import { assert, decodeUtf8 } from '@kimberlite/base';

/** Reads bytes that are known to be plain MessagePack. The result is msgpackr's, but texts keep a leading U+FEFF. */
export const readPlain = (bytes: Uint8Array, copiesBytes: boolean): unknown =>
  new PlainReader(bytes, copiesBytes).value();

class PlainReader {
  private readonly bytes: Uint8Array;
  private readonly copiesBytes: boolean;
  private readonly data: DataView;
  private at = 0;

  constructor(bytes: Uint8Array, copiesBytes: boolean) {
    this.bytes = bytes;
    this.copiesBytes = copiesBytes;
    this.data = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Recursion is bounded, because the scan has checked the nesting. */
  value(): unknown {
    const token = this.data.getUint8(this.skip(1));
    if (token < 0x80) return token;
    if (token < 0x90) return this.map(token & 0x0f);
    if (token < 0xa0) return this.list(token & 0x0f);
    if (token < 0xc0) return this.text(token & 0x1f);
    if (token >= 0xe0) return token - 0x100;
    return this.afterToken(token);
  }

  /** Reads the value that follows its token. */
  private afterToken(token: number): unknown {
    const { data } = this;
    switch (token) {
      case 0xc0:
        return null;
      case 0xc2:
      case 0xc3:
        return token === 0xc3;
      case 0xc4:
      case 0xc5:
      case 0xc6:
        return this.byteString(this.length(1 << (token - 0xc4)));
      case 0xca:
        return data.getFloat32(this.skip(4));
      case 0xcb:
        return data.getFloat64(this.skip(8));
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.length(1 << (token - 0xcc));
      case 0xcf:
        return data.getBigUint64(this.skip(8));
      case 0xd0:
        return data.getInt8(this.skip(1));
      case 0xd1:
        return data.getInt16(this.skip(2));
      case 0xd2:
        return data.getInt32(this.skip(4));
      case 0xd3:
        return data.getBigInt64(this.skip(8));
      case 0xd9:
      case 0xda:
      case 0xdb:
        return this.text(this.length(1 << (token - 0xd9)));
      case 0xdc:
      case 0xdd:
        return this.list(this.length(2 << (token - 0xdc)));
      default:
        assert(token === 0xde || token === 0xdf, 'plain msgpack has no other tokens');
        return this.map(this.length(2 << (token - 0xde)));
    }
  }

  /** Consumes `count` bytes and returns their offset. */
  private skip(count: number): number {
    this.at += count;
    return this.at - count;
  }

  private length(lengthBytes: number): number {
    let length = 0;
    for (let i = 0; i < lengthBytes; i++) length = length * 256 + this.data.getUint8(this.skip(1));
    return length;
  }

  private raw(length: number): Uint8Array {
    const from = this.skip(length);
    return this.bytes.subarray(from, from + length);
  }

  private byteString(length: number): Uint8Array {
    const view = this.raw(length);
    return this.copiesBytes ? view.slice() : view;
  }

  private text(length: number): string {
    const text = decodeUtf8(this.raw(length));
    assert(text !== undefined, 'the text was found to be UTF-8');
    return text;
  }

  private list(count: number): unknown[] {
    return Array.from({ length: count }, () => this.value());
  }

  private map(count: number): Record<string, unknown> {
    const object: Record<string, unknown> = {};
    for (let i = 0; i < count; i++) {
      const key = String(this.value());
      object[key] = this.value();
    }
    return object;
  }
}
