import { SegmentUnavailable } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { dropEdit, newEdit } from '../src/storage/collections/ordered-map.ts';
import { keyAt } from '../../language/src/packed/record.ts';
import { childAt, encodeBranch, parseBranch, parseLeaf } from '../src/storage/segments/tree-format.ts';
import { Draw } from './histories/draw.ts';
import { changed, keyOf, MapStore, numbered, rootFromScratch } from './map-store.ts';
import { reachableFrom } from './reachable.ts';
import { empty, expectEqual, listed, put } from './text-maps.ts';

const value = 'v'.repeat(200);

test('the format is fixed', () => {
  const entries = numbered(0, 20_000, '').map(([key], i) => [key, 'v'.repeat(i % 500 === 0 ? i : i % 200)] as const);
  expect(rootFromScratch(entries)).toMatchInlineSnapshot(`
    {
      "height": 2,
      "liveBytes": 2818000,
      "name": "dfbe645847566979501739c3a8b08755",
      "size": 20000,
    }
  `);
});

test('an idle map reads nothing, has no pages, and is stored for nothing', () => {
  const store = new MapStore(100_000);
  const map = store.cold(numbered(0, 1_000, value));
  store.hashed = 0;
  const root = store.checkpoint(map);
  map.readAhead(keyOf(5));
  expect([map.size, map.isStored, store.cache.misses, store.announced]).toEqual([1_000, true, 0, [root?.name]]);
  expect(reachableFrom(map).size - reachableFrom(store.cache).size).toBe(3);
  map.get(keyOf(5));
  expect([store.missesOf(() => store.checkpoint(map)), store.hashed]).toEqual([0, 0]);
});

test.each([0, 10_000_000])('with a cache of %i bytes, an update stores one path and caches nothing', (cacheBytes) => {
  const store = new MapStore(cacheBytes);
  let map = changed(empty(), numbered(0, 20_000, value));
  expect(store.checkpoint(map)?.height).toBe(2);
  for (const i of [19_999, 17_000, 19_500]) {
    map = changed(map, [[keyOf(i), value.toUpperCase()]]);
    store.cache.trim();
    const { cachedBytes } = store.cache;
    [store.hashed, store.written] = [0, 0];
    expect(store.missesOf(() => store.store(map).adopt())).toBeLessThanOrEqual(4);
    expect([store.written, store.cache.cachedBytes]).toEqual([3, cachedBytes]);
    expect(store.hashed).toBeLessThanOrEqual(4);
    store.retain(map);
    expect([map.isStored, store.cache.status().changedBytes]).toEqual([true, 0]);
  }
});

test.each([200, 5_000, 9_000])('an insert before values of %i bytes moves few boundaries', (valueBytes) => {
  const store = new MapStore(0);
  const map = store.cold(numbered(1, Math.floor(1_000_000 / valueBytes), 'v'.repeat(valueBytes)));
  store.written = 0;
  store.store(changed(map, numbered(0, 1, 'v'.repeat(valueBytes))));
  expect(store.written).toBeLessThan(10);
});

test('records of 600 KiB are stored, patched and loaded beside small ones', () => {
  const store = new MapStore(0);
  const model = new Map(numbered(0, 8, value));
  let map = store.cold(model);
  for (const keys of [[7], [2, 3, 5], [4]]) {
    const entries = keys.map((i) => [keyOf(i), `${i}`.repeat(614_400)] as const);
    for (const [key, text] of entries) model.set(key, text);
    map = changed(map, entries);
    store.cache.trim();
    expect(store.checkpoint(map)).toEqual(rootFromScratch(model));
  }
  expect([...model].every(([key, text]) => map.get(key) === text)).toBe(true);
});

test('changes survive more generations than a slot can tell apart', () => {
  const store = new MapStore(1_000_000);
  const model = new Map(numbered(0, 200, value));
  let map = store.cold(model);
  for (let i = 0; i < 600; i++) {
    const key = keyOf(i % 20 === 0 ? i / 20 : 31);
    model.set(key, `${i}`);
    map = changed(map, [[key, `${i}`]]);
    map.newestTree.endGeneration();
    if (i === 100) store.checkpoint(map);
  }
  listed(store.cold(numbered(0, 5_000, value)).ascend());
  store.cache.trim();
  expect(store.checkpoint(map)).toEqual(rootFromScratch(model));
});

test('a map that is stored with another cache needs none of its former segments', () => {
  const [first, second] = [new MapStore(50_000), new MapStore(50_000)];
  const map = changed(first.cold(numbered(0, 500, value)), numbered(500, 510, value));
  second.checkpoint(map);
  first.segments.clear();
  expectEqual(map, new Map(numbered(0, 510, value)), keyOf(9));
});

test.each([0, 1_000_000])('with a cache of %i bytes, a changed record is checked', (cacheBytes) => {
  const store = new MapStore(cacheBytes);
  const map = changed(store.cold(numbered(0, 500, value)), numbered(7, 8, 'new'));
  store.cache.trim();
  const isIntactWithout = (i: number) =>
    store.store(map, undefined, (data, at) => keyAt(data, at) !== keyOf(i)).isIntact;
  expect([7, 8, 400].map(isIntactWithout)).toEqual([false, cacheBytes === 0, true]);
});

test('a malformed segment is reported as lost, and any other gives ascending keys', () => {
  const [store, draw] = [new MapStore(0), new Draw(1)];
  const { root } = store.store(changed(empty(), numbered(0, 400, 'v')));
  const outcomes = { lost: 0, read: 0 };
  for (let round = 0; round < 1_000; round++) {
    const [name, intact] = draw.oneOf([...store.segments]);
    const bytes = intact.slice(0, draw.chance(0.2) ? draw.below(intact.length) : undefined);
    bytes[draw.below(draw.oneOf([24, intact.length]))] = draw.oneOf([0, 0x40, 0x80, 0xff, draw.below(256)]);
    expect(() => parseLeaf(bytes)).not.toThrow();
    const branch = parseBranch(bytes, 1);
    if (branch !== null)
      expect(
        encodeBranch(
          branch.offsets.map((_, i) => childAt(branch, i)),
          1,
        ),
      ).toEqual(bytes);
    store.segments.set(name, bytes);
    try {
      const keys: string[] = [];
      for (const at = store.open(root).ascend(); at.key !== undefined; at.next()) keys.push(at.key);
      expect(keys.every((key, i) => i === 0 || keys[i - 1] < key)).toBe(true);
      outcomes.read += 1;
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      outcomes.lost += 1;
    }
    store.segments.set(name, intact);
  }
  expect(Math.min(outcomes.lost, outcomes.read)).toBeGreaterThan(100);
});

test('writes that follow a discarded savepoint do not reach the base of an older version', () => {
  const store = new MapStore(0);
  const old = store.cold(numbered(0, 500, value));
  const [edit, savepoint] = [newEdit(), newEdit()];
  const map = put(old, keyOf(1), 'new', edit);
  put(map, keyOf(2), 'discarded', savepoint);
  dropEdit(savepoint);
  edit.copiesPages = true;
  store.checkpoint(put(map, keyOf(400), 'new', edit));
  expect(old.get(keyOf(400))).toBe(value);
});

test('storing ends although each pause appends more pages than a slice reads', () => {
  const store = new MapStore(0);
  const captured = changed(empty(), numbered(0, 3, 'v'.repeat(9_000)));
  let [map, pauses] = [captured, 0];
  store.store(captured, () => {
    expect(++pauses).toBeLessThan(12);
    map = changed(map, numbered(map.size, map.size + 40, 'v'.repeat(9_000)));
  });
});
