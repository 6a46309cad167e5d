import { assert, randomFloat, seedRandom } from '@kimberlite/base';
import type { StoredRow } from '@kimberlite/language';
import { keyAt } from '@kimberlite/language/packed';
import { readRow } from '../rows/row-record.ts';
import type { TableState } from '../state/state.ts';

/** Enough for an estimate of a table that is not cached, at the cost of a few reads. */
const loadsMax = 8;

/** Draws up to `count` different rows, roughly uniformly from the cached ones. The sample depends on the cache: never replicate it. */
export function sampleRows({ rows }: TableState, count: number): ReadonlyMap<string, StoredRow> {
  const sample = new Map<string, StoredRow>();
  if (rows.size <= count) {
    for (const at = rows.ascend(); at.key !== undefined; at.next()) sample.set(at.key, at.value);
    return sample;
  }
  const random = seedRandom(count);
  const below = (length: number): number => Math.floor(randomFloat(random) * length);
  for (let i = 0, loads = 0; i < count; i++) {
    let node = rows.newestTree.pages.tree();
    while (!node.leaf) {
      const child = node.children[below(node.children.length)];
      assert(child !== undefined, 'a branch has children');
      node = child;
    }
    let page = node.values[below(node.values.length)];
    if (page?.isGap && loads++ < loadsMax) page = rows.newestTree.pageAt(page.low);
    if (page === undefined || page.isGap || page.count === 0) continue;
    const at = page.offset(below(page.count));
    sample.set(keyAt(page.data, at), readRow(page.block, at));
  }
  return sample;
}

/** Estimates the distinct values among `total` from a sample: the lower of the Good-Turing and the doubled Chao1 estimate. */
export function estimateDistinct(sample: readonly string[], total: number): number {
  const counts = new Map<string, number>();
  for (const value of sample) counts.set(value, (counts.get(value) ?? 0) + 1);
  const seen = (times: number): number => [...counts.values()].filter((count) => count === times).length;
  const once = seen(1);
  if (once === 0) return counts.size;
  return counts.size + Math.min((once / sample.length) * (total - sample.length), once ** 2 / seen(2));
}
