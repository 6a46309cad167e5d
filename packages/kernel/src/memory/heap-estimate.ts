import { crc32 } from '@kimberlite/base';
import type { Grouping } from '../derived/aggregate.ts';
import { wholeCells } from '../values/columns.ts';
import { namedKey } from '../values/key.ts';
import { keyBytesMax } from '../limits.ts';
import { estimateDistinct, sampleRows } from './row-sample.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { PackedRow } from '../values/stored-row.ts';
import type { Cell, StoredRow } from '../values/value.ts';

// Estimates of V8 heap use on 64-bit platforms, for admission control. No outcome or hash depends on them.

/** A row object and its key. */
const rowBytes = 128;
/** An entry of an ordered map with its key's string headers, without the key's characters. */
const entryBytes = 128;
/** A projection's group, and each aggregate in it. */
const groupBytes = 384;
const foldBytes = 512;
/** Rows sampled to estimate an average size, and a number of groups. Either takes a few milliseconds at most. */
const sizeSamples = 256;
const groupSamples = 4_096;
/** Tables of large rows get fewer samples: about this many bytes of them. */
const sampledBytesMax = 2_097_152;

/** Heap that a cell takes in addition to its array slot. The contents of a bytes value are outside the heap. */
function cellBytes(cell: Cell): number {
  if (cell === null || typeof cell === 'boolean') return 0;
  if (typeof cell === 'string') return 24 + cell.length * (/[\u0100-\uffff]/.test(cell) ? 2 : 1);
  if (typeof cell === 'number') return (cell | 0) === cell ? 0 : 16;
  return typeof cell === 'bigint' ? 24 : 104;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const meanLength = (texts: readonly string[]): number => sum(texts.map(({ length }) => length)) / (texts.length || 1);
const cellsBytes = (cells: readonly Cell[]): number => 48 + 8 * cells.length + sum(cells.map(cellBytes));
/** Leaves a packed row packed. Otherwise each sample would bias the next. */
const packedCells = (row: StoredRow): readonly Cell[] | null => (row instanceof PackedRow ? row.peekPacked() : null);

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
  const cells = wholeCells(table, packedCells(row) ?? row.cells);
  let key = '';
  for (const place of places) key += `${keyPart(cells[place] ?? null, Math.max(0, keyBytesMax - key.length))}\0`;
  return key;
}

/** Heap for one entry of an index on these columns. */
export function indexEntryHeapBytes(table: TableState, places: readonly number[]): number {
  const keys = [...sampleRows(table, sizeSamples)].map(([key, row]) => keyOf(table, places, row) + key);
  return entryBytes + meanLength(keys);
}

export const groupHeapBytes = ({ folds }: Grouping): number => groupBytes + folds.length * foldBytes;

/** Heap for a projection of all the table's rows, of which `groupsBuilt` groups exist already. */
export function projectionHeapBytes(table: TableState, grouping: Grouping, groupsBuilt: number): number {
  const affordable = Math.floor((sampledBytesMax * table.rows.size) / Math.max(1, table.rowBytes));
  const rows = [...sampleRows(table, Math.max(sizeSamples, Math.min(groupSamples, affordable))).values()];
  const distinctBytes = (places: readonly number[], eachBytes: number, built = 0): number => {
    const keys = rows.map((row) => keyOf(table, places, row));
    return Math.max(0, estimateDistinct(keys, table.rows.size) - built) * (eachBytes + meanLength(keys));
  };
  // `min` and `max` keep every distinct value of each group.
  const ordered = grouping.folds.filter(({ kind }) => kind === 'min' || kind === 'max');
  const valueBytes = ordered.map(({ place }) => distinctBytes([...grouping.by, place], entryBytes));
  return distinctBytes(grouping.by, groupHeapBytes(grouping), groupsBuilt) + sum(valueBytes);
}

/** Heap that the state does not use yet, but will use without any further write. */
export const pendingHeapBytes = (state: KernelState): number =>
  Math.ceil(unbuiltBytes(state) + packedBytes(state) + sharedChangeBytes(state));

/** Indexes and projections are filled after the command that creates them. */
function unbuiltBytes(state: KernelState): number {
  let bytes = 0;
  for (const at = state.work.ascend(); at.key !== undefined; at.next()) {
    const derived = (at.value.kind === 'index' ? state.indexes : state.projections).get(at.value.key);
    const table = derived && state.tables.get(namedKey(derived.tenantId, derived.table));
    if (derived === undefined || table === undefined) continue;
    bytes +=
      'entries' in derived
        ? (table.rows.size - derived.entries.size) * indexEntryHeapBytes(table, derived.places)
        : projectionHeapBytes(table, derived.grouping, derived.view.rows.size);
  }
  return bytes;
}

/** Rows loaded from a checkpoint stay outside the heap until a query or the audit reads them. */
function packedBytes(state: KernelState): number {
  const strideBytes = Math.max(1, state.usedBytes / sizeSamples);
  let bytes = 0;
  let unsampledBytes = 0;
  for (const at = state.tables.ascend(); at.key !== undefined; at.next()) {
    // One small table stands for its neighbours, which bounds the samples however many tables there are.
    unsampledBytes += at.value.rowBytes;
    if (unsampledBytes < strideBytes) continue;
    const rows = [...sampleRows(at.value, Math.ceil(unsampledBytes / strideBytes)).values()];
    const unpackedBytes = sum(rows.map(packedCells).map((cells) => (cells === null ? 0 : cellsBytes(cells))));
    bytes += (unsampledBytes * unpackedBytes) / Math.max(1, sum(rows.map((row) => row.bytes)));
    unsampledBytes = 0;
  }
  return bytes;
}

/** A change log shares current rows with their table. After a restart each has its own copy. */
function sharedChangeBytes(state: KernelState): number {
  let bytes = 0;
  for (const at = state.changes.ascend(); at.key !== undefined; at.next()) {
    for (const { changes } of at.value.full) {
      const [first] = changes;
      if (first === undefined || first.after === null) continue;
      const current = state.tables.get(namedKey(first.tenantId, first.table))?.rows.get(first.key);
      if (current === first.after) bytes += changes.length * (rowBytes + cellsBytes(current.cells));
    }
  }
  return bytes;
}
