import { crc32 } from '@kimberlite/base';
import type { Grouping } from '../derived/aggregate.ts';
import { cellAt } from '../values/columns.ts';
import { namedKey } from '../values/key.ts';
import { keyBytesMax } from '../limits.ts';
import { estimateDistinct, sampleRows } from './row-sample.ts';
import type { KernelState, TableState } from '../state/state.ts';
import type { Cell, StoredRow } from '../values/value.ts';

// Estimates of V8 heap use on 64-bit platforms, for admission control. No outcome or hash depends on them.

/** An entry of an ordered map with its key's string headers, without the key's characters. */
const entryBytes = 128;
/** A projection's group, and each aggregate in it. */
const groupBytes = 384;
const foldBytes = 512;
/** Rows sampled to estimate an average size, and a number of groups. Either takes a few milliseconds at most. */
export const sizeSamples = 256;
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
export function keyOf(table: TableState, places: readonly number[], row: StoredRow): string {
  if (places.length === 0) return '';
  let key = '';
  for (const place of places)
    key += `${keyPart(cellAt(table, row, place, keyBytesMax), Math.max(0, keyBytesMax - key.length))}\0`;
  return key;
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

/** Heap that the state will use without any further write: the groups of projections that are still building. */
export function pendingHeapBytes(state: KernelState): number {
  let bytes = 0;
  for (const at = state.work.ascend(); at.key !== undefined; at.next()) {
    const projection = at.value.kind === 'projection' ? state.projections.get(at.value.key) : undefined;
    const table = projection && state.tables.get(namedKey(projection.tenantId, projection.table));
    if (projection === undefined || table === undefined) continue;
    bytes += projectionHeapBytes(table, projection.grouping, projection.view.rows.size);
  }
  return Math.ceil(bytes);
}
