import { expect, onTestFinished, test } from 'vitest';
import { dropEdit, forkBranch, newEdit, OrderedMap } from '../src/storage/collections/ordered-map.ts';
import { PageDirectory } from '../src/storage/pages/page-directory.ts';
import { keyAt } from '../../language/src/packed/record.ts';
import { Eviction } from '../src/storage/segments/eviction.ts';
import { TreeReader } from '../src/storage/segments/tree-reader.ts';
import { Draw } from './histories/draw.ts';
import { changed, keyOf, MapStore, numbered, rootFromScratch } from './map-store.ts';
import { buffersOf, reachableFrom } from './reachable.ts';
import { empty, expectEqual, listed, put, type TextMap } from './text-maps.ts';

const value = 'v'.repeat(200);

function readRange(store: MapStore, map: TextMap, from: number, to: number): number {
  return store.missesOf(() => {
    for (let i = from; i < to; i += 5) {
      map.has(keyOf(i));
      store.cache.trim();
    }
  });
}

function blockBytesOf({ newestTree }: TextMap): number {
  const views: DataView[] = [];
  for (const at = newestTree.pages.ascend(); at.key !== undefined; at.next()) views.push(at.value.data);
  return buffersOf(views).bytes;
}

test('a scan leaves the working set cached, and a new working set replaces it', () => {
  const store = new MapStore(600_000);
  const map = store.cold(numbered(0, 20_000, value));
  for (const from of [0, 1_500, 0]) readRange(store, map, from, from === 0 ? 1_400 : 1_800);
  expect(readRange(store, map, 2_000, 20_000)).toBeGreaterThan(300);
  expect(readRange(store, map, 0, 1_400)).toBe(0);
  const misses = Array.from({ length: 80 }, () => readRange(store, map, 9_000, 10_400));
  expect(misses.at(-1)).toBe(0);
});

test('one command over cold records stays bounded, and its views and cursors stay valid', () => {
  const store = new MapStore(100_000);
  const cold = store.cold(numbered(0, 20_000, value));
  const cursor = cold.records().seek('', true);
  const edit = newEdit();
  let map = cold;
  for (let i = 1_000; i < 20_000; i += 40) map = put(map, keyOf(i), 'new', edit);
  expect(blockBytesOf(map)).toBeLessThan(230_000);
  expect(map.isCached(keyOf(0))).toBe(false);
  for (let i = 0; i < 200; i++, cursor.next())
    expect(cursor.memory && keyAt(cursor.memory.data, cursor.at)).toBe(keyOf(i));
  store.cache.trim();
  const { cachedBytes, changedBytes } = store.cache.status();
  expect(cachedBytes).toBeLessThanOrEqual(100_000);
  expect(changedBytes).toBeLessThan(30_000);
  expect(blockBytesOf(map)).toBeLessThan(cachedBytes + changedBytes);
});

test('patches do not pile up when every page is written during every checkpoint', () => {
  const [store, draw] = [new MapStore(30_000), new Draw(1)];
  let map = store.cold(numbered(0, 2_000, value));
  for (let round = 0; round < 12; round++) {
    const captured = map;
    map = changed(
      map,
      Array.from({ length: 200 }, () => [keyOf(draw.below(2_000)), `${round}`.padEnd(200)] as const),
    );
    store.store(captured).adopt();
    store.retain(map);
    expect(store.cache.status().changedBytes).toBeLessThan(90_000);
  }
});

test('the consumed part of a queue is one patch, and is never read again', () => {
  const store = new MapStore(0);
  let map = store.cold(numbered(0, 4_000, value));
  for (let i = 0; i < 3_000; i += 100) {
    map = changed(map, numbered(i, i + 100, null));
    store.cache.trim();
    expect([map.newestTree.pages.size, map.newestTree.pages.floor('').count]).toEqual([1, 1]);
    expect(store.missesOf(() => expect(map.ascend().key).toBe(keyOf(i + 100)))).toBeLessThanOrEqual(3);
  }
  expect(store.missesOf(() => store.checkpoint(map))).toBeLessThan(10);
});

test('pages that copies share count once, and those of a dropped map not at all', () => {
  const store = new MapStore(10_000_000);
  const map = store.cold(numbered(0, 2_000, value));
  listed(map.ascend());
  const { cachedBytes } = store.cache;
  const edit = { ...newEdit(), copiesPages: true };
  put(map, keyOf(1), value, edit);
  expect(store.cache.cachedBytes).toBe(cachedBytes);
  dropEdit(edit);
  const next = changed(map, numbered(1, 2, value));
  expect(store.cache.cachedBytes).toBe(cachedBytes);
  store.retain();
  expect([...store.cache.trees()]).toEqual([]);
  expect(reachableFrom(store.cache).has(next.newestTree)).toBe(false);
});

test('a fork does not read blocks that the cache has reused', () => {
  const store = new MapStore(50_000);
  const model = new Map(numbered(0, 2_000, '').map(([key]) => [key, key.repeat(20)]));
  const fork = put(store.cold(model), 'new', '', newEdit(forkBranch));
  for (const [key, text] of [...model, ...model]) {
    const edit = newEdit(forkBranch);
    if (key.endsWith('0')) put(fork, key, 'discarded', edit);
    dropEdit(edit);
    expect(fork.get(key)).toBe(text);
    store.cache.trim();
  }
});

/** Calls `hook` before and after each method of the classes, until the test ends. */
function intercept(classes: readonly { prototype: object }[], hook: () => void): void {
  for (const { prototype } of classes) {
    const descriptors = Object.getOwnPropertyDescriptors(prototype);
    onTestFinished(() => void Object.defineProperties(prototype, descriptors));
    for (const [name, { value: method }] of Object.entries(descriptors)) {
      if (typeof method !== 'function' || name === 'constructor') continue;
      Reflect.set(prototype, name, function (this: unknown, ...args: unknown[]) {
        hook();
        const result: unknown = Reflect.apply(method, this, args);
        hook();
        return result;
      });
    }
  }
}

test('a read may be terminated at any call', () => {
  const [store, draw] = [new MapStore(20_000), new Draw(1)];
  const updates = numbered(0, 1_000, value.toUpperCase()).filter((_, i) => i % 9 === 0);
  const model = new Map([...numbered(0, 1_000, value), ...updates]);
  const map = changed(store.cold(numbered(0, 1_100, value)), [...updates, ...numbered(1_000, 1_100, null)]);
  const terminated = new Error('terminated');
  let [callsLeft, terminations] = [0, 0];
  intercept([OrderedMap, PageDirectory, Eviction, TreeReader], () => {
    if (--callsLeft === 0) throw terminated;
  });
  for (let round = 0; round < 2_000; round++) {
    const key = keyOf(draw.below(1_100));
    callsLeft = 1 + draw.below(250);
    try {
      expect(map.get(key)).toBe(model.get(key));
    } catch (error) {
      if (error !== terminated) throw error;
      terminations += 1;
    }
  }
  callsLeft = 0;
  expect(terminations).toBeGreaterThan(500);
  expectEqual(map, model, keyOf(500));
  expect(store.checkpoint(map)).toEqual(rootFromScratch(model));
  expect(store.cache.status().changedBytes).toBe(0);
  expect(blockBytesOf(map)).toBeLessThan(20_000);
});

test.each([true, false])('a cursor whose page is evicted continues within the leaf (ascending: %s)', (up) => {
  const store = new MapStore(0);
  const entries = numbered(0, 500, value);
  const map = changed(empty(), entries);
  const cursor = up ? map.ascend() : map.descend();
  store.store(map).adopt();
  map.newestTree.resume();
  store.cold(entries).get(keyOf(0));
  expect(
    listed(cursor)
      .split(',')
      .map((entry) => entry.slice(0, 8)),
  ).toEqual((up ? entries : entries.reverse()).map(([key]) => key));
});

test('a large map leaves the cache gradually after its first checkpoint', () => {
  const store = new MapStore(100_000);
  const map = changed(empty(), numbered(0, 400, 'v'.repeat(100_000)));
  store.checkpoint(map);
  while (map.isCached(keyOf(0))) store.cache.trim();
  expect(store.missesOf(() => map.has(keyOf(0)))).toBeGreaterThan(0);
  expect(store.cache.cachedBytes).toBeGreaterThan(38_000_000);
  for (let i = 0; i < 100; i++) store.cache.trim();
  expect(store.cache.cachedBytes).toBeLessThanOrEqual(100_000);
});
