import { assert, SegmentUnavailable } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { dropEdit, type Edit, endEdit, forkBranch, newEdit } from '../src/storage/collections/ordered-map.ts';
import { isBelow } from '../src/storage/pages/page.ts';
import { Draw } from './histories/draw.ts';
import { keyOf, MapStore, rootFromScratch } from './map-store.ts';
import { empty, expectEqual, put, someKey, type TextMap } from './text-maps.ts';

interface Version {
  map: TextMap;
  readonly model: Map<string, string>;
}

/**
 * The invariants that are too costly to assert: pages divide the keys among them, and the totals agree with the pages.
 */
function expectConsistentPages({ newestTree: tree }: TextMap): void {
  const left = { pageBytes: tree.pageBytes, patchBytes: tree.patchBytes, gapCount: tree.gapCount };
  let end: string | undefined = '';
  for (const at = tree.pages.ascend(); at.key !== undefined; at.next()) {
    const page = at.value;
    const keys = Array.from({ length: page.count }, (_, i) => page.keyAt(i));
    assert(page.low === end && page.low === at.key, 'each page begins where the previous one ends');
    const isOrdered = keys.every((key, i) => key >= page.low && isBelow(key, keys[i + 1] ?? page.high));
    assert(isOrdered, 'keys ascend within the range of their page');
    assert(page.generation < tree.since || tree.changedPages.get(page.low) === page, 'each changed page is listed');
    left[page.isGap ? 'patchBytes' : 'pageBytes'] -= page.memoryBytes;
    left.gapCount -= Number(page.isGap);
    end = page.high;
  }
  expect({ end, ...left }).toEqual({ end: undefined, pageBytes: 0, patchBytes: 0, gapCount: 0 });
}

/** Random work on the versions of one map, each beside a model. */
class History {
  readonly draw: Draw;
  readonly store: MapStore;
  versions: Version[] = [{ map: empty(), model: new Map() }];
  /** Whether each version descends from the one before it, as in a replica. Only then are segments reclaimed. */
  private readonly isLinear: boolean;
  /** Long keys give deep trees. */
  private readonly padding: string;
  private readonly valueBytesMax: number;
  private serial = 0;

  constructor(seed: number) {
    this.draw = new Draw(seed);
    this.store = new MapStore(this.draw.oneOf([0, 20_000, 100_000, 10_000_000]));
    this.isLinear = this.draw.chance(0.6);
    this.padding = 'k'.repeat(this.draw.oneOf([0, 0, 0, 1_500]));
    this.valueBytesMax = this.draw.oneOf([4, 200, 1_000]);
  }

  get current(): Version {
    return this.versions[this.versions.length - 1];
  }

  /** Returns false if a read failed. */
  private withFaults(work: () => void): boolean {
    const [before, rate] = [this.store.fails, this.draw.oneOf([0, 0, 0, 0.1])];
    this.store.fails = () => this.draw.chance(rate);
    try {
      work();
      return true;
    } catch (error) {
      if (error instanceof SegmentUnavailable && error.reason === 'slow') return false;
      throw error;
    } finally {
      this.store.fails = before;
    }
  }

  private change(version: Version, edit: Edit): void {
    const { draw } = this;
    const keys = [...version.model.keys()].sort();
    const kind = draw.oneOf(['insert', 'insert', 'append', 'append', 'update', 'delete', 'deleteRun']);
    const count = 1 + draw.below(draw.oneOf([2, 20, this.padding === '' ? 300 : 40]));
    if (draw.chance(0.15)) return this.insertSorted(version, count, edit);
    const start = draw.oneOf([0, draw.below(keys.length + 1), Math.max(0, keys.length - count)]);
    for (let i = 0; i < count; i++) {
      edit.copiesPages ||= draw.chance(0.1 / count);
      let key = keys.at(kind === 'deleteRun' ? start + i : draw.below(keys.length + 1));
      if (kind === 'insert') key = someKey(draw) + this.padding;
      if (kind === 'append') key = `\u00ff\u00ff${keyOf(this.serial)}${this.padding}`;
      if (key === undefined) continue;
      if (!kind.startsWith('delete')) {
        const value = `${this.serial++}`.padEnd(draw.below(draw.chance(0.003) ? 30_000 : this.valueBytesMax));
        version.model.set(key, value);
        version.map = put(version.map, key, value, edit);
      } else if (version.model.delete(key)) version.map = version.map.delete(key, edit);
    }
  }

  private insertSorted(version: Version, count: number, edit: Edit): void {
    const drawn = new Set(Array.from({ length: count }, () => someKey(this.draw) + this.padding));
    const keys = [...drawn].filter((key) => !version.model.has(key)).sort();
    const records = keys.map((key) => {
      const value = `${this.serial++}`.padEnd(this.draw.below(this.valueBytesMax));
      version.model.set(key, value);
      const { memory, at } = put(empty(), key, value, newEdit()).records().seek('', true);
      return { data: memory.data, at };
    });
    version.map = version.map.insertSorted(records, edit);
  }

  write(): void {
    const { draw, store } = this;
    const from = draw.chance(0.9) ? this.current : draw.oneOf(this.versions);
    const next = { map: from.map, model: new Map(from.model) };
    const edit = newEdit(draw.chance(0.1) ? forkBranch : 0);
    const isDone = this.withFaults(() => {
      this.change(next, edit);
      if (draw.chance(0.8)) return;
      const savepoint = newEdit(edit.branch);
      this.change({ map: next.map, model: new Map(next.model) }, savepoint);
      dropEdit(savepoint);
      this.change(next, edit);
    });
    if (isDone && draw.chance(0.2)) this.scan(next);
    if (draw.chance(0.5)) store.cache.trim();
    if (edit.branch === forkBranch) {
      if (isDone) this.read(next);
    } else if (isDone && draw.chance(0.8) && (from === this.current || !this.isLinear)) {
      endEdit(edit);
      this.versions = [...this.versions.slice(-5), next];
    } else if (draw.chance(0.7)) expect(store.missesOf(() => dropEdit(edit))).toBe(0);
  }

  /** Looks up other keys meanwhile, which may evict the cursor's page. */
  private scan({ map, model }: Version): void {
    const up = this.draw.chance(0.5);
    const keys = [...model.keys()].sort();
    this.withFaults(() => {
      const found: string[] = [];
      for (const at = up ? map.ascend() : map.descend(); at.key !== undefined; at.next()) {
        if (this.draw.chance(0.03)) map.has(this.draw.oneOf(keys));
        found.push(at.key);
      }
      expect(up ? found : found.reverse()).toEqual(keys);
    });
  }

  read({ map, model }: Version): void {
    const keys = [someKey(this.draw), ...model.keys()];
    this.withFaults(() => {
      for (const key of this.draw.some(keys, 5)) expect(map.get(key)).toBe(model.get(key));
      if (this.draw.chance(0.1)) expectEqual(map, model, this.draw.oneOf(keys));
    });
  }

  checkpoint(): void {
    const { draw, store } = this;
    const version = draw.chance(0.5) ? this.current : draw.oneOf(this.versions);
    let interruptions = 3;
    const interrupt = (): void => {
      if (!draw.chance(0.2) || interruptions-- <= 0) return;
      if (this.isLinear || draw.chance(0.9)) this.write();
      else this.checkpoint();
    };
    this.withFaults(() => {
      const { root, adopt } = store.store(version.map, interrupt);
      expect(root).toEqual(rootFromScratch(version.model));
      interrupt();
      if (draw.chance(0.2)) return;
      adopt();
      interrupt();
      if (draw.chance(0.1)) this.versions = [{ map: store.open(root), model: version.model }];
      if (draw.chance(0.8)) store.retain(this.current.map);
      if (!this.isLinear) return;
      this.versions = this.versions.slice(Math.max(0, this.versions.indexOf(version)));
      store.reclaimAllBut(root);
    });
  }
}

test.each(Array.from({ length: 16 }, (_, seed) => seed))(
  'history %i reads as its model and stores as from scratch',
  (seed) => {
    const history = new History(seed);
    const { draw, store } = history;
    for (let step = 0; step < 80; step++) {
      draw.weighted([
        [6, () => history.write()],
        [2, () => history.read(draw.oneOf(history.versions))],
        [2, () => history.checkpoint()],
      ]);
      for (const { map } of history.versions) if (!map.isIdle) expectConsistentPages(map);
    }
    const { map, model } = history.current;
    expectEqual(map, model, someKey(draw));
    expect(store.checkpoint(map)).toEqual(rootFromScratch(model));
    expect(store.cache.cachedBytes).toBeLessThanOrEqual(store.cache.limitBytes);
    store.retain();
    store.retain();
    expect(store.cache.status()).toMatchObject({ cachedBytes: 0, changedBytes: 0 });
  },
);
