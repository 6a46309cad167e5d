import { expect } from 'vitest';
import type { Edit } from '../src/storage/collections/ordered-map.ts';
import { ByteMap } from '../src/storage/pages/byte-map.ts';
import { byteStringAt, valueAt, valueEnd, writeByteString } from '../../language/src/packed/record.ts';
import type { Draw } from './histories/draw.ts';

export type TextMap = ByteMap<string>;

export const empty = (): TextMap =>
  ByteMap.empty(({ data }, at) => byteStringAt(data, valueAt(data, at), valueEnd(data, at)));
const record = new DataView(new ArrayBuffer(700_000));

export function put(map: TextMap, key: string, value: string, edit: Edit): TextMap {
  record.setUint16(0, key.length);
  const keyEnd = writeByteString(record, 2, key);
  record.setUint32(keyEnd, value.length);
  writeByteString(record, keyEnd + 4, value);
  return map.put(key, record, 0, edit);
}

export function listed(cursor: ReturnType<TextMap['ascend']>): string {
  const entries: string[] = [];
  for (; cursor.key !== undefined; cursor.next()) entries.push(`${cursor.key}=${cursor.value}`);
  return entries.join();
}

export function expectEqual(map: TextMap, model: ReadonlyMap<string, string>, bound: string): void {
  const sorted = [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  const show = (entries: typeof sorted) => entries.map(([key, value]) => `${key}=${value}`).join();
  expect(map.size).toBe(model.size);
  // First the narrow reads, which an old version answers without its whole overlay.
  const high = `${bound}a`;
  const range = sorted.filter(([key]) => key >= bound && key < high);
  const cursor = map.ascend(bound, high);
  for (const [key, value] of range) {
    expect(cursor.key === key && cursor.value === value).toBe(true);
    cursor.next();
  }
  expect(cursor.key === undefined || cursor.key >= high).toBe(true);
  expect(map.get(bound)).toBe(model.get(bound));
  expect(listed(map.ascend()) === show(sorted)).toBe(true);
  expect(listed(map.ascend(bound)) === show(sorted.filter(([key]) => key >= bound))).toBe(true);
  expect(listed(map.descend(bound)) === show(sorted.filter(([key]) => key < bound).reverse())).toBe(true);
  expect(map.descend().key).toBe(sorted.at(-1)?.[0]);
  expect(sorted.every(([key, value]) => map.get(key) === value)).toBe(true);
}

/** Keys that share long prefixes, are prefixes of each other, and hold the least and greatest bytes. */
export function someKey(draw: Draw): string {
  const prefix = draw.oneOf(['', '\u0000', '\u0080\u0000\u0000\u0000\u0000\u0000', 'a common beginning/']);
  return prefix + Array.from({ length: draw.below(7) }, () => draw.oneOf([...'\u0000\u0001a\u00ff'])).join('');
}
