import { crc32 } from '@kimberlite/base';
import { type Cell, distinctValueOverheadBytes, keyBytesMax, overheads, type StoredRow } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import type { Grouping } from '../aggregates/aggregate.ts';
import { emptyGroupBytes } from '../aggregates/group.ts';
import { countedBytes } from '../indexes/text-index.ts';
import { lengthOf, textsOf, wordEntries } from '../indexes/words/word-entries.ts';
import { cellAt } from '../rows/columns.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { estimateDistinct, sampleRows } from './row-sample.ts';

// Estimates of what indexes and projections will take, for admission control. No outcome or hash depends on them.

/** Rows sampled to estimate an average size, and a number of groups. Either takes a few milliseconds at most. */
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

/** A stand-in for a row's key. Encoding real keys would stall the primary on long values, which no key can hold anyway. */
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

/** The same for a text index. */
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
  const builtShare = index.entries.size / (table.rows.size || 1);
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

/** Budget that the state will use without any further write: the indexes, projections and copies that are still building. */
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
