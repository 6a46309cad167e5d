import fc from 'fast-check';
import { expect, test } from 'vitest';
import { dropEdit, endEdit, forkBranch, newEdit } from '../src/storage/collections/ordered-map.ts';
import { intKey } from '../../language/src/packed/key.ts';
import { Draw } from './histories/draw.ts';
import { buffersOf } from './reachable.ts';
import { empty, expectEqual, put, someKey, type TextMap } from './text-maps.ts';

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

test("a fork's writes are found and undone, also where their keys' hashes collide", () => {
  const draw = new Draw(7);
  let [map, model] = [empty(), new Map<string, string>()];
  for (let step = 0; step < 40; step++) {
    const [edit, changed] = [newEdit(forkBranch), new Map(model)];
    const keys = Array.from({ length: 30 }, () => someKey(draw));
    let next = map;
    for (const key of keys) {
      if (draw.chance(0.3) && changed.delete(key)) next = next.delete(key, edit);
      else {
        next = put(next, key, `${step}`, edit);
        changed.set(key, `${step}`);
      }
    }
    if (draw.chance(0.4)) dropEdit(edit);
    else [map, model] = [next, changed];
    expect(keys.map((key) => map.get(key))).toEqual(keys.map((key) => model.get(key)));
    if (step >= 20) expectEqual(map, model, someKey(draw));
  }
});

test('a page that long series of rising keys fill keeps its block until it splits', () => {
  const edit = newEdit();
  let [map, moves] = [empty(), 0];
  for (let i = 0; i < 4_000; i++) {
    const key = intKey(i % 2) + intKey(i);
    const page = map.newestTree.pageAt(key);
    const { block } = page;
    map = put(map, key, 'v'.repeat(200), edit);
    if (i > 2_000 && page.block !== block) moves += 1;
  }
  expect(moves).toBe(0);
  expect(buffersOf(map).bytes).toBeLessThan(1.2 * map.newestTree.liveBytes);
});

test.each([10, 100])('series of %i rising keys take space in proportion', (length) => {
  const edit = newEdit();
  let map = empty();
  for (let i = 0; i < 10_000; i++) map = put(map, keyOf(Math.floor(i / length)) + intKey(i), 'v'.repeat(100), edit);
  expect(buffersOf(map).bytes).toBeLessThan(1.2 * map.newestTree.liveBytes);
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
