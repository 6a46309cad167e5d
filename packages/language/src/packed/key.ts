import { assert, encodeUtf8 } from '@kimberlite/base';
import type { Cell, Column, ColumnType } from '../values/value.ts';
import { byteStringAt, eightBytes } from './record.ts';
import { columnRules } from '../values/column-rules.ts';
import { decimalKey } from './decimal-key.ts';

// The total order of keys. A key is a byte string (one byte per code unit) that sorts like the values it encodes.
// Primary keys, indexes, `orderBy` and the encoded state all use this order.
//   nullable column: byte 0 for null, else byte 1 and the value; so null sorts first
//   int, timestamp: 8 bytes, big-endian, sign bit inverted
//   float: 8 bytes of IEEE 754, sign bit inverted when positive, all bits when negative
//   decimal: see decimal-key.ts
//   bool: 0 or 1
//   text (as UTF-8), uuid (as text), bytes: byte 0 is written as 0 255; two bytes 0 0 end the value
// Every part is self-delimiting, so joined parts compare part by part and equal parts are a common prefix.

const two32 = 0x1_0000_0000;
const floatBits = new DataView(new ArrayBuffer(8));

/** 8 bytes that order like the integer. */
export function intKey(value: number | bigint): string {
  if (typeof value === 'number') {
    assert(Number.isSafeInteger(value), 'an int key given as number is a safe integer');
    return eightBytes((Math.floor(value / two32) ^ 0x80000000) >>> 0, value >>> 0);
  }
  const bits = BigInt.asUintN(64, value);
  return eightBytes((Number(bits >> 32n) ^ 0x80000000) >>> 0, Number(bits & 0xffffffffn));
}

/** The inverse of `intKey` for the first 8 bytes of a key. The result is exact only if it is a safe integer. */
export function intOfKey(key: string): number {
  let value = key.charCodeAt(0) - 128;
  for (let i = 1; i < 8; i++) value = value * 256 + key.charCodeAt(i);
  return value;
}

function floatKey(value: number): string {
  assert(Number.isFinite(value), 'float keys are finite');
  floatBits.setFloat64(0, value);
  const high = floatBits.getUint32(0);
  const low = floatBits.getUint32(4);
  return high >>> 31 === 1 ? eightBytes(~high >>> 0, ~low >>> 0) : eightBytes((high | 0x80000000) >>> 0, low);
}

const needsEscape = /[^\u0001-\u007f]/;

/**
 * Inserts 255 after each 0. It works on bytes, because a quarter of a million replacements in a string take megabytes.
 */
function escapeZeros(bytes: Uint8Array): Uint8Array {
  if (!bytes.includes(0)) return bytes;
  const out = new Uint8Array(bytes.length * 2);
  let at = 0;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] as number;
    out[at++] = byte;
    if (byte === 0) out[at++] = 255;
  }
  return out.subarray(0, at);
}

const byteString = ({ buffer, byteOffset, length }: Uint8Array): string =>
  byteStringAt(new DataView(buffer, byteOffset, length), 0, length);

/** Text as its UTF-8 bytes, without escapes or an end mark. */
export const utf8Key = (text: string): string => (needsEscape.test(text) ? byteString(encodeUtf8(text)) : text);

/** Text or bytes with zero bytes escaped and without the end mark: the common start of all keys with this prefix. */
function escaped(value: string | Uint8Array): string {
  if (typeof value === 'string' && !needsEscape.test(value)) return value;
  return byteString(escapeZeros(typeof value === 'string' ? encodeUtf8(value) : value));
}

/** The key part of null, in a nullable column. */
export const nullPart = '\u0000';

/** The key part of one non-json cell. */
export function keyPart(type: ColumnType, nullable: boolean, cell: Cell): string {
  assert(type !== 'json', 'json has no order');
  if (cell === null) {
    assert(nullable, 'only a nullable column holds null');
    return nullPart;
  }
  const part = valuePart(cell, type);
  return nullable ? `\u0001${part}` : part;
}

function valuePart(cell: Exclude<Cell, null>, type: ColumnType): string {
  switch (typeof cell) {
    case 'number':
      return columnRules[type].cell === 'float' ? floatKey(cell) : intKey(cell);
    case 'bigint':
      return intKey(cell);
    case 'boolean':
      return cell ? '\u0001' : '\u0000';
    case 'string':
      return type === 'decimal' ? decimalKey(cell) : `${escaped(cell)}\u0000\u0000`;
    case 'object':
      return `${escaped(cell)}\u0000\u0000`;
  }
}

/** The end of the result of `valuePart` that starts at `at`. */
function valuePartEnd(type: ColumnType, key: string, at: number): number {
  const { cell } = columnRules[type];
  if (cell === 'text' || cell === 'bytes') return key.indexOf('\u0000\u0000', at) + 2;
  if (cell === 'decimal') return key.indexOf(key.charCodeAt(at) < 0x80 ? '\u00ff' : '\u0000', at + 1) + 1;
  return at + (cell === 'bool' ? 1 : 8);
}

/** Whether one of the joined key parts of these columns is null. */
export function hasNullPart(columns: readonly Column[], key: string): boolean {
  let at = 0;
  for (const { type, nullable } of columns) {
    if (nullable && key[at++] === nullPart) return true;
    at = valuePartEnd(type, key, at);
  }
  return false;
}

/** What every key part of a text or bytes value with this prefix starts with. */
export function keyPrefix(nullable: boolean, prefix: string | Uint8Array): string {
  return nullable ? `\u0001${escaped(prefix)}` : escaped(prefix);
}

/** The least byte string above all that start with `prefix`, or undefined if there is none. */
export function afterPrefix(prefix: string): string | undefined {
  let end = prefix.length;
  while (end > 0 && prefix.charCodeAt(end - 1) === 255) end--;
  return end === 0 ? undefined : prefix.slice(0, end - 1) + String.fromCharCode(prefix.charCodeAt(end - 1) + 1);
}

/** Key of a tenant in state. */
export const tenantKey = (tenantId: number): string => intKey(tenantId);

/**
 * Caches the last `namedKey`. Most calls name the same table as the one before, and a new string is slow to compare.
 */
let lastNamed = { tenantId: -1, name: '', key: '' };

/** The state key of a table, index or projection. Names are ASCII, so they need no encoding. */
export function namedKey(tenantId: number, name: string): string {
  if (lastNamed.tenantId !== tenantId || lastNamed.name !== name)
    lastNamed = { tenantId, name, key: `${intKey(tenantId)}${name}\u0000` };
  return lastNamed.key;
}
