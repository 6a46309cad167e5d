import { createHash } from 'node:crypto';
import { assert, type Checksum, decodeLinks, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';
import { endEdit, newEdit } from '../src/storage/collections/ordered-map.ts';
import { PageCache } from '../src/storage/segments/page-cache.ts';
import {
  type CheckRecord,
  type MapRoot,
  openMap,
  retainMaps,
  type StoredMap,
  storeMap,
} from '../src/storage/segments/stored-map.ts';
import { empty, put, type TextMap } from './text-maps.ts';

export const hasher = (bytes: Uint8Array): Checksum =>
  createHash('sha256').update(bytes).digest('hex').slice(0, 32) as Checksum;

const readBuffer = new Uint8Array(700_000);

function linksOf(bytes: Uint8Array | undefined): Checksum[] {
  const links = decodeLinks(bytes ?? new Uint8Array());
  assert(links !== null, 'a segment is stored and begins with links');
  return [...links.branches, ...links.leaves];
}

/** Segments in memory, with a cache over them. */
export class MapStore implements SegmentSource {
  readonly segments = new Map<Checksum, Uint8Array>();
  readonly cache: PageCache;
  readonly announced: Checksum[] = [];
  fails = (): boolean => false;
  written = 0;
  hashed = 0;

  constructor(cacheBytes: number) {
    const counting = (bytes: Uint8Array): Checksum => {
      this.hashed += 1;
      return hasher(bytes);
    };
    this.cache = new PageCache({ source: this, hasher: counting, cacheBytes });
  }

  read(name: Checksum): Uint8Array {
    const bytes = this.segments.get(name);
    if (bytes === undefined) throw new SegmentUnavailable(name, 'lost');
    if (this.fails()) throw new SegmentUnavailable(name, 'slow');
    readBuffer.set(bytes, 3);
    return readBuffer.subarray(3, 3 + bytes.length);
  }

  readAhead(name: Checksum): void {
    this.announced.push(name);
  }

  store(map: TextMap, inPause = (): void => {}, check?: CheckRecord): StoredMap {
    for (const steps = storeMap(map, this.cache, check); ; inPause()) {
      const { done, value } = steps.next();
      if (done) return value;
      if (value === null) continue;
      assert(
        linksOf(value.bytes).every((name) => this.segments.has(name)),
        'children come first',
      );
      this.segments.set(value.name, value.bytes.slice());
      this.written += 1;
    }
  }

  retain(...maps: TextMap[]): void {
    Array.from(retainMaps(maps, this.cache));
    this.cache.trim();
  }

  checkpoint(map: TextMap): MapRoot | null {
    const stored = this.store(map);
    stored.adopt();
    this.retain(map);
    return stored.root;
  }

  open(root: MapRoot | null): TextMap {
    return openMap(root, empty().read, this.cache);
  }

  /** A stored map of which nothing is cached. */
  cold(entries: Iterable<readonly [string, string]>): TextMap {
    return this.open(this.store(changed(empty(), entries)).root);
  }

  reclaimAllBut(root: MapRoot | null): void {
    const live = new Set(root === null ? [] : [root.name]);
    for (const name of live) for (const link of linksOf(this.segments.get(name))) live.add(link);
    for (const name of this.segments.keys()) if (!live.has(name)) this.segments.delete(name);
  }

  missesOf(work: () => void): number {
    const before = this.cache.misses;
    work();
    return this.cache.misses - before;
  }
}

/** The next version. Null deletes a key. */
export function changed(from: TextMap, entries: Iterable<readonly [string, string | null]>): TextMap {
  const edit = newEdit();
  let map = from;
  for (const [key, value] of entries) map = value === null ? map.delete(key, edit) : put(map, key, value, edit);
  endEdit(edit);
  return map;
}

export const rootFromScratch = (entries: Iterable<readonly [string, string]>): MapRoot | null =>
  new MapStore(0).store(changed(empty(), entries)).root;

export const keyOf = (i: number): string => `${i}`.padStart(8, '0');

export const numbered = <V>(from: number, to: number, value: V): [string, V][] =>
  Array.from({ length: to - from }, (_, i) => [keyOf(from + i), value]);
