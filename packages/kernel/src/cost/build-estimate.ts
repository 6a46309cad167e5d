import { assert, crc32, randomFloat, seedRandom } from '@kimberlite/base';
import { type Cell, distinctValueOverheadBytes, keyBytesMax, overheads, type StoredRow } from '@kimberlite/language';
import { keyAt, namedKey } from '@kimberlite/language/packed';
import type { Grouping } from '../aggregates/aggregate.ts';
import { emptyGroupBytes } from '../aggregates/group.ts';
import { entryCount } from '../indexes/index-runs.ts';
import { countedBytes } from '../indexes/text-index.ts';
import { lengthOf, textsOf, wordEntries } from '../indexes/words/word-entries.ts';
import { cellAt } from '../rows/columns.ts';
import { readRow } from '../rows/row-record.ts';
import type { KernelState, TableState } from '../state/state.ts';

// Estimates of what indexes and projections will take, for admission control. No outcome or hash depends on them.

/**
 * How many rows are sampled to estimate an average size (`sizeSamples`) or a number of groups (`groupSamples`). Either
 * takes a few milliseconds at most.
 */
const sizeSamples = 256;
const groupSamples = 4_096;
/** Tables of large rows get fewer samples: about this many bytes of them. */
const sampledBytesMax = 2_097_152;

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const meanLength = (texts: readonly string[]): number => sum(texts.map(({ length }) => length)) / (texts.length || 1);

/** Text that distinguishes a cell from others and is about as long as its part of a key. */
function keyPart(cell: Cell, lengthMax: number): string {
  if (cell instanceof Uint8Array) {
    const head = cell.subarray(0, lengthMax);
    return String(crc32(head)).padEnd(head.length);
  }
  if (typeof cell !== 'string') return String(cell).padEnd(8);
  const head = cell.slice(0, lengthMax);
  return /[\u0080-\uffff]/.test(head) ? head.padEnd(Math.min(lengthMax, 3 * head.length)) : head;
}

/**
 * A stand-in for a row's key. Encoding real keys would stall the primary on long values, which no key can hold anyway.
 */
function keyOf(table: TableState, places: readonly number[], row: StoredRow): string {
  if (places.length === 0) return '';
  let key = '';
  for (const place of places)
    key += `${keyPart(cellAt(table, row, place, keyBytesMax), Math.max(0, keyBytesMax - key.length))}\0`;
  return key;
}

/** Bytes of an index on these places, for all rows of the table. */
export function indexEstimate(state: KernelState, table: TableState, places: readonly number[]): number {
  const keys = [...sampleRows(table, sizeSamples)].map(([key, row]) => key + keyOf(table, places, row));
  return Math.ceil(table.rows.size * (meanLength(keys) + overheads[state.accounting].entryBytes));
}

/** Characters after which the sample for a text index ends. */
const sampledTextMax = 65_536;

/** Estimates the size of a text index from a sample of rows. */
export function textIndexEstimate(state: KernelState, table: TableState, places: readonly number[]): number {
  const sizes: number[] = [];
  let length = 0;
  for (const [key, row] of sampleRows(table, sizeSamples)) {
    const texts = textsOf(table, places, row);
    sizes.push(countedBytes(state, wordEntries(texts, key)));
    length += lengthOf(texts);
    if (length > sampledTextMax) break;
  }
  return Math.ceil((table.rows.size * sum(sizes)) / (sizes.length || 1));
}

/** Bytes of a projection of all the table's rows. */
export function projectionEstimate(table: TableState, grouping: Grouping): number {
  const affordable = Math.floor((sampledBytesMax * table.rows.size) / Math.max(1, table.rowBytes));
  const rows = [...sampleRows(table, Math.max(sizeSamples, Math.min(groupSamples, affordable))).values()];
  const distinctBytes = (places: readonly number[], eachBytes: number): number => {
    const keys = rows.map((row) => keyOf(table, places, row));
    return estimateDistinct(keys, table.rows.size) * (eachBytes + meanLength(keys));
  };
  // `min` and `max` keep every distinct value of each group.
  const ordered = grouping.folds.filter(({ kind }) => kind === 'min' || kind === 'max');
  const orderedBytes = ordered.map(({ place }) => distinctBytes([...grouping.by, place], distinctValueOverheadBytes));
  return Math.ceil(distinctBytes(grouping.by, emptyGroupBytes(grouping, '')) + sum(orderedBytes));
}

/** The estimate of each build, by its definition. It is made once, because a sample can read from the disk. */
const estimates = new WeakMap<object, number>();

function once(definition: object, estimate: () => number): number {
  const bytes = estimates.get(definition) ?? estimate();
  estimates.set(definition, bytes);
  return bytes;
}

function pendingIndexBytes(state: KernelState, key: string): number {
  const index = state.indexes.get(key);
  const table = index && state.tables.get(namedKey(index.tenantId, index.table));
  if (index === undefined || table === undefined) return 0;
  if (index.search)
    return Math.max(0, once(index.places, () => textIndexEstimate(state, table, index.places)) - index.entryBytes);
  const builtShare = entryCount(index) / (table.rows.size || 1);
  return Math.max(0, 1 - builtShare) * once(index.places, () => indexEstimate(state, table, index.places));
}

function pendingProjectionBytes(state: KernelState, key: string): number {
  const projection = state.projections.get(key);
  const table = projection && state.tables.get(namedKey(projection.tenantId, projection.table));
  if (projection === undefined || table === undefined) return 0;
  return Math.max(
    0,
    once(projection.grouping, () => projectionEstimate(table, projection.grouping)) - projection.groupBytes,
  );
}

/**
 * Budget that the state will use without any further write: the indexes, projections and copies that are still
 * building.
 */
export function pendingBudgetBytes(state: KernelState): number {
  let bytes = 0;
  for (const at = state.work.ascend(); at.key !== undefined; at.next()) {
    if (at.value.kind === 'index') bytes += pendingIndexBytes(state, at.value.key);
    if (at.value.kind === 'projection') bytes += pendingProjectionBytes(state, at.value.key);
    const altered = at.value.kind === 'alteration' ? state.tables.get(at.value.key) : undefined;
    if (altered?.alteration?.convertsRows) bytes += Math.max(0, altered.rowBytes - altered.alteration.target.rowBytes);
  }
  return Math.ceil(bytes);
}

/** @deprecated Always 0, because no build keeps its data on the heap. Use {@link pendingBudgetBytes}. */
export const pendingHeapBytes = (_state: KernelState): number => 0;

/** The most loads from disk for one sample. A few are enough to estimate a table that is not cached. */
const loadsMax = 8;

/**
 * Draws up to `count` different rows, roughly uniformly from the cached ones. The sample depends on the cache: never
 * replicate it.
 */
function sampleRows({ rows }: TableState, count: number): ReadonlyMap<string, StoredRow> {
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

/**
 * Estimates the distinct values among `total` from a sample: the lower of the Good-Turing and the doubled Chao1
 * estimate.
 */
function estimateDistinct(sample: readonly string[], total: number): number {
  const counts = new Map<string, number>();
  for (const value of sample) counts.set(value, (counts.get(value) ?? 0) + 1);
  const seen = (times: number): number => [...counts.values()].filter((count) => count === times).length;
  const once = seen(1);
  if (once === 0) return counts.size;
  return counts.size + Math.min((once / sample.length) * (total - sample.length), once ** 2 / seen(2));
}
