import { assert } from '@kimberlite/base';
import { decodeText } from './decode-text.ts';
import { msgpackDepthMax } from '../limits.ts';

/**
 * Reads one value, and throws unless it is plain MessagePack. The result is msgpackr's, but texts keep a leading
 * U+FEFF.
 */
export function readPlain(bytes: Uint8Array, copiesBytes: boolean, valuesMax = Infinity): unknown {
  const data = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  let values = 0;

  /** Consumes `count` bytes and returns their offset. */
  function skip(count: number): number {
    at += count;
    assert(at <= bytes.length, 'it ends early');
    return at - count;
  }

  function unsigned(sizeBytes: number): number {
    let integer = 0;
    for (let i = 0; i < sizeBytes; i++) integer = integer * 256 + data.getUint8(skip(1));
    return integer;
  }

  function text(length: number): string {
    const decoded = decodeText(bytes, skip(length), at);
    assert(decoded !== undefined, 'text is not well-formed');
    return decoded;
  }

  function list(count: number, depth: number): unknown[] {
    assert(depth < msgpackDepthMax, 'it nests too deeply');
    const items = [];
    for (let i = 0; i < count; i++) items.push(value(depth + 1));
    return items;
  }

  function map(count: number, depth: number): Record<string, unknown> {
    const items = list(2 * count, depth);
    const object: Record<string, unknown> = {};
    for (let i = 0; i < items.length; i += 2) {
      const key = items[i];
      assert(typeof key === 'string' && key !== '__proto__', 'it has an invalid key');
      object[key] = items[i + 1];
    }
    return object;
  }

  function value(depth: number): unknown {
    assert(++values <= valuesMax, 'it has too many values');
    const token = unsigned(1);
    if (token < 0x80) return token;
    if (token < 0x90) return map(token & 0x0f, depth);
    if (token < 0xa0) return list(token & 0x0f, depth);
    if (token < 0xc0) return text(token & 0x1f);
    if (token >= 0xe0) return token - 0x100;
    if (token >= 0xde) return map(unsigned(2 << (token - 0xde)), depth);
    if (token >= 0xdc) return list(unsigned(2 << (token - 0xdc)), depth);
    if (token >= 0xd9) return text(unsigned(1 << (token - 0xd9)));
    if (token >= 0xcc && token <= 0xce) return unsigned(1 << (token - 0xcc));
    if (token === 0xc0) return null;
    if (token === 0xc2 || token === 0xc3) return token === 0xc3;
    if (token === 0xca) return data.getFloat32(skip(4));
    if (token === 0xcb) return data.getFloat64(skip(8));
    if (token === 0xcf) return data.getBigUint64(skip(8));
    if (token === 0xd0) return data.getInt8(skip(1));
    if (token === 0xd1) return data.getInt16(skip(2));
    if (token === 0xd2) return data.getInt32(skip(4));
    if (token === 0xd3) return data.getBigInt64(skip(8));
    assert(token >= 0xc4 && token <= 0xc6, 'it has an extension');
    const view = bytes.subarray(skip(unsigned(1 << (token - 0xc4))), at);
    return copiesBytes ? new Uint8Array(view) : view;
  }

  const read = value(0);
  assert(at === bytes.length, 'bytes follow the value');
  return read;
}
