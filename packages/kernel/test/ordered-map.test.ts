import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { MapCursor } from '../src/storage/collections/map-cursor.ts';
import { newEdit, OrderedMap } from '../src/storage/collections/ordered-map.ts';
import { reachableFrom } from './reachable.ts';

type Change = { readonly set: boolean; readonly key: string; readonly value: number };

const key = fc.oneof(
  fc.integer({ min: 0, max: 400 }).map((n) => String.fromCharCode(n >> 8, n & 255)),
  fc.integer({ min: 0, max: 3000 }).map((n) => `k${String(n).padStart(5, '0')}`),
);
const change: fc.Arbitrary<Change> = fc.record({ set: fc.boolean(), key, value: fc.nat() });
const batches = fc.array(fc.array(change, { maxLength: 250 }), { maxLength: 12 });

function contents<V>(map: OrderedMap<V>): [string, V][] {
  const entries: [string, V][] = [];
  for (const at = map.ascend(); at.key !== undefined; at.next()) entries.push([at.key, at.value]);
  return entries;
}

function sorted(model: ReadonlyMap<string, number>): [string, number][] {
  return [...model].sort(([a], [b]) => (a < b ? -1 : 1));
}

test('behaves like a sorted Map, and old versions do not change', () => {
  fc.assert(
    fc.property(batches, fc.boolean(), (all, transient) => {
      let map = OrderedMap.empty<number>();
      const model = new Map<string, number>();
      const versions: [OrderedMap<number>, [string, number][]][] = [];
      for (const batch of all) {
        const edit = transient ? newEdit() : null;
        for (const { set, key: at, value } of batch) {
          if (!set) map = map.delete(at, edit);
          else map = map.set(at, value, edit);
          if (set) model.set(at, value);
          else model.delete(at);
        }
        versions.push([map, sorted(model)]);
      }
      for (const [version, expected] of versions) {
        expect(contents(version)).toEqual(expected);
        expect(version.size).toBe(expected.length);
        for (const [at, value] of expected) expect(version.get(at)).toBe(value);
      }
    }),
    { numRuns: 60 },
  );
});

interface Version {
  readonly map: OrderedMap<number>;
  readonly expected: ReadonlyMap<string, number>;
}

const step = fc.record({
  /** The version to change, counted back from the newest, which is the most likely. */
  from: fc.oneof({ weight: 6, arbitrary: fc.constant(0) }, fc.nat({ max: 20 })),
  how: fc.constantFrom('one edit', 'no edit', 'apart', 'another branch'),
  changes: fc.array(change, { maxLength: 60, size: 'max' }),
  /** The versions to read: one during the changes, and some after them. */
  glance: fc.nat({ max: 5 }),
  read: fc.array(fc.nat({ max: 20 }), { maxLength: 2 }),
});
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;

function changed(from: Version, { how, changes }: Step, glance: () => void): Version {
  const edit = how === 'no edit' ? null : newEdit(how === 'another branch' ? from.expected.size : 0);
  let map = how === 'apart' && edit !== null ? from.map.apart(edit) : from.map;
  const expected = new Map(from.expected);
  for (const [i, { set, key: at, value }] of changes.entries()) {
    if (i === changes.length >> 1) {
      glance();
      // A tentative change that is discarded.
      map.set(at, -1, newEdit());
    }
    map = set ? map.set(at, value, edit) : map.delete(at, edit);
    if (set) expected.set(at, value);
    else expected.delete(at);
  }
  return { map, expected };
}

/** A tree of several leaves. */
function filled(): Version {
  const expected = new Map(Array.from({ length: 400 }, (_, i) => [`k${String(i * 7).padStart(5, '0')}`, i]));
  let map = OrderedMap.empty<number>();
  for (const [at, value] of expected) map = map.set(at, value);
  return { map, expected };
}

test('any version can be changed or read at any time, and a cursor stays on its version', () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const versions = [filled()];
      const nth = (back: number): Version => versions[Math.max(0, versions.length - 1 - back)] as Version;
      const walks: { readonly at: MapCursor<number>; readonly seen: [string, number][]; readonly all: Version }[] = [];
      const go = ({ at, seen }: (typeof walks)[number], count: number): void => {
        for (let i = 0; i < count && at.key !== undefined; i++, at.next()) seen.push([at.key, at.value]);
      };
      for (const each of steps) {
        versions.push(changed(nth(each.from), each, () => nth(each.glance).map.get('')));
        for (const back of each.read) {
          const all = nth(back);
          expect(all.map.size).toBe(all.expected.size);
          walks.push({ at: all.map.ascend(), seen: [], all });
        }
        for (const walk of walks) go(walk, 7);
      }
      for (const walk of walks) go(walk, Number.POSITIVE_INFINITY);
      for (const { seen, all } of walks) expect(seen).toEqual(sorted(all.expected));
      for (const { map, expected } of versions) expect(contents(map)).toEqual(sorted(expected));
    }),
    { numRuns: 40 },
  );
});

test('an unread old version does not keep all later versions alive', () => {
  const name = (i: number): string => String(i % 3_000).padStart(6, '0');
  let map = OrderedMap.empty<number>();
  for (let i = 0; i < 3_000; i++) map = map.set(name(i), i);
  const first = map;
  for (let i = 0; i < 60_000; i++) map = map.set(name(i * 7), -i);
  // Each change would retain a version and its undo lists. A tree of 3,000 entries has a few hundred nodes.
  expect(reachableFrom(first).size).toBeLessThan(40_000);
  expect(contents(first)).toEqual(Array.from({ length: 3_000 }, (_, i) => [name(i), i]));
});

test('cursors start at the given bound, in both directions', () => {
  fc.assert(
    fc.property(fc.array(key, { maxLength: 300 }), key, (keys, bound) => {
      let map = OrderedMap.empty<string>();
      const edit = newEdit();
      for (const each of keys) map = map.set(each, each, edit);
      const all = [...new Set(keys)].sort();
      const up: string[] = [];
      for (const at = map.ascend(bound); at.key !== undefined; at.next()) up.push(at.value);
      const down: string[] = [];
      for (const at = map.descend(bound); at.key !== undefined; at.next()) down.push(at.key);
      expect(up).toEqual(all.filter((each) => each >= bound));
      expect(down).toEqual(all.filter((each) => each < bound).reverse());
      const whole: string[] = [];
      for (const at = map.descend(); at.key !== undefined; at.next()) whole.push(at.key);
      expect(whole).toEqual(all.reverse());
    }),
  );
});

test('20,000 entries can be inserted and deleted in any order', () => {
  const edit = newEdit();
  let map = OrderedMap.empty<number>();
  const name = (i: number): string => String((i * 7919) % 20_011).padStart(6, '0');
  for (let i = 0; i < 20_011; i++) map = map.set(name(i), i, edit);
  expect(map.size).toBe(20_011);
  const full = map;
  for (let i = 0; i < 20_011; i++) map = map.delete(name((i * 31) % 20_011));
  expect(map.size).toBe(0);
  expect(map.ascend().key).toBeUndefined();
  expect(contents(full).length).toBe(20_011);
  expect(contents(full).every(([at, value]) => at === name(value))).toBe(true);
});

test('appending 5,000 keys in one edit keeps them in order', () => {
  const edit = newEdit();
  let map = OrderedMap.empty<number>();
  for (let i = 0; i < 5_000; i++) map = map.set(String(i).padStart(6, '0'), i, edit);
  expect(contents(map).map(([, value]) => value)).toEqual(Array.from({ length: 5_000 }, (_, i) => i));
});
