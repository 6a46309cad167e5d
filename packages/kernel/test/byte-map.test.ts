import fc from 'fast-check';
import { expect, test } from 'vitest';
import { dropEdit, type Edit, endEdit, newEdit } from '../src/collections/ordered-map.ts';
import { ByteMap } from '../src/pages/byte-map.ts';
import { byteStringAt, valueAt, valueEnd, writeByteString } from '../src/pages/record.ts';
import { intKey } from '../src/values/key.ts';
import { Draw } from './histories/draw.ts';
import { buffersOf } from './reachable.ts';

type TextMap = ByteMap<string>;

const empty = (): TextMap => ByteMap.empty(({ data }, at) => byteStringAt(data, valueAt(data, at), valueEnd(data, at)));
const record = new DataView(new ArrayBuffer(100_000));

function put(map: TextMap, key: string, value: string, edit: Edit): TextMap {
  record.setUint16(0, key.length);
  const keyEnd = writeByteString(record, 2, key);
  record.setUint32(keyEnd, value.length);
  writeByteString(record, keyEnd + 4, value);
  return map.put(key, record, 0, edit);
}

function listed(cursor: ReturnType<TextMap['ascend']>): string {
  const entries: string[] = [];
  for (; cursor.key !== undefined; cursor.next()) entries.push(`${cursor.key}=${cursor.value}`);
  return entries.join();
}

function expectEqual(map: TextMap, model: ReadonlyMap<string, string>, bound: string): void {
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
function someKey(draw: Draw): string {
  const prefix = draw.oneOf(['', '\u0000', '\u0080\u0000\u0000\u0000\u0000\u0000', 'a common beginning/']);
  return prefix + Array.from({ length: draw.below(7) }, () => draw.oneOf([...'\u0000\u0001a\u00ff'])).join('');
}

test('every version stays a sorted map, whichever versions are written, read or discarded', () => {
  let pagesMax = 0;
  fc.assert(
    fc.property(fc.nat(), (seed) => {
      const draw = new Draw(seed);
      const valueBytesMax = draw.oneOf([4, 300, 3_000]);
      const versions = [{ map: empty(), model: new Map<string, string>() }];
      for (let step = 0; step < 25; step++) {
        const from = draw.chance(0.85) ? versions[versions.length - 1] : draw.oneOf(versions);
        const [edit, model, deleting] = [newEdit(), new Map(from.model), draw.oneOf([0.1, 0.1, 0.95])];
        const keys = [...model.keys()];
        let { map } = from;
        for (let i = draw.below(300); i >= 0; i--) {
          edit.copiesPages ||= draw.chance(0.001);
          const isDelete = keys.length > 0 && draw.chance(deleting);
          const key = isDelete ? draw.oneOf(keys) : someKey(draw);
          const value = `${step}`.padEnd(draw.chance(0.003) ? 40_000 : draw.below(valueBytesMax), `${i}`);
          if (!isDelete) map = put(map, key, value, edit);
          else if (model.has(key)) map = map.delete(key, edit);
          if (isDelete) model.delete(key);
          else model.set(key, value);
        }
        if (draw.chance(0.2)) dropEdit(edit);
        else {
          endEdit(edit);
          versions.push({ map, model });
        }
        const read = draw.oneOf(versions);
        if (draw.chance(0.3)) read.map.catchUp(draw.below(50));
        if (draw.chance(0.3)) expectEqual(read.map, read.model, someKey(draw));
        pagesMax = Math.max(pagesMax, map.newestTree.pages.size);
      }
      for (const { map, model } of versions) expectEqual(map, model, someKey(draw));
    }),
    { seed: 20261225, numRuns: 12 },
  );
  expect(pagesMax).toBeGreaterThan(48);
});

test('evenly spaced keys are found, and no others, also once writes have changed the spacing', () => {
  const [edit, model] = [newEdit(), new Map<string, string>()];
  const keys = Array.from({ length: 3_000 }, (_, i) => intKey(i - 500));
  let map = empty();
  for (const stride of [3, 7, 3, 7, 1]) {
    for (const key of keys.filter((_, i) => i % stride === 0)) {
      if (model.delete(key)) map = map.delete(key, edit);
      else {
        model.set(key, key);
        map = put(map, key, key, edit);
      }
    }
    expect(keys.filter((key) => map.get(key) !== model.get(key))).toEqual([]);
  }
});

const keyOf = (i: number): string => `${(i * 7_919) % 100_003}`.padStart(8, '0');

function filled(count: number, valueBytes: number): TextMap {
  const edit = newEdit();
  let map = empty();
  for (let i = 0; i < count; i++) map = put(map, keyOf(i), 'v'.repeat(valueBytes), edit);
  return map;
}

test.each([
  [20_000, 0],
  [5_000, 300],
  [400, 9_000],
  [60, 70_000],
])('%i values of %i bytes take space in proportion, also after most are deleted', (count, valueBytes) => {
  let map = filled(count, valueBytes);
  expect(buffersOf(map).bytes).toBeLessThan(1.2 * map.newestTree.liveBytes);
  const edit = newEdit();
  for (let i = 0; i < count; i++) if (i % 10 > 0) map = map.delete(keyOf(i), edit);
  endEdit(edit);
  const { bytes, count: buffers } = buffersOf(map.newestTree);
  expect(bytes).toBeLessThan(1.4 * map.newestTree.liveBytes);
  expect(buffers).toBeLessThanOrEqual(Math.ceil(bytes / 1_400));
});

test('reading an old version copies no pages', () => {
  const old = filled(5_000, 300);
  const { bytes } = buffersOf(old);
  let map = old;
  for (let i = 0; i < 200; i++) {
    map = put(map, keyOf(i * 25), 'w'.repeat(300), newEdit());
    expect(old.get(keyOf(i * 25))).toBe('v'.repeat(300));
  }
  expect(buffersOf([old, map]).bytes).toBeLessThan(1.15 * bytes);
});

test('an unread old version keeps a bounded amount of memory alive', () => {
  const old = filled(10, 50_000);
  let map = old;
  for (let i = 0; i < 400; i++) map = put(map, keyOf(i % 10), 'w'.repeat(50_000), newEdit());
  expect(buffersOf(old).bytes).toBeLessThan(6_000_000);
  expect(old.get(keyOf(3))).toBe('v'.repeat(50_000));
});
