import { assert } from '@kimberlite/base';
import { type Cell, groupOverheadBytes, valuesOverheadBytes } from '@kimberlite/language';
import { cellEnd, keyPart, type Memory, PackedWriter, readCell, valueAt, valueEnd } from '@kimberlite/language/packed';
import { columnRules, isInt64, normalInt } from '@kimberlite/language/values';
import type { Edit } from '../storage/collections/ordered-map.ts';
import type { ByteMap } from '../storage/pages/byte-map.ts';
import { checksumBytes, matchesChecksum, writeChecksum } from '../storage/pages/record-checksum.ts';
import type { Fold, Grouping } from './aggregate.ts';
import { DecimalSum } from './decimal-sum.ts';
import { ExactSum } from './exact-sum.ts';

// A group is stored as packed cells: its number of rows, three cells for each aggregate, then the values that its rows
// share. An aggregate's first cell counts its non-null values. The other two are null unless they hold:
//   sum, avg: the exact sum, as `ExactSum.cells` or as a decimal · min, max: the result · countDistinct: the result
// The cells depend only on the group's current rows, not on the order of writes, so they are equal on all replicas.

const cellsPerFold = 3;

/** The place of an aggregate's first cell. */
export const foldAt = (index: number): number => 1 + cellsPerFold * index;

/** Records whose values are packed cells and a checksum. Each read returns a new list. */
export type CellMap = ByteMap<Cell[]>;

export function readCells(memory: Memory, at: number): Cell[] {
  const { data } = memory;
  const cells: Cell[] = [];
  const end = valueEnd(data, at) - checksumBytes;
  for (let from = valueAt(data, at); from < end; from = cellEnd(data, from)) cells.push(readCell(memory, from));
  return cells;
}

/**
 * The cells of a record that is about to be replaced. They are checked, because the new checksum would hide any damage.
 */
export function cellsToChange(map: CellMap, key: string): Cell[] | undefined {
  const records = map.records(key, key);
  const memory = records.find(key);
  if (memory === null) return undefined;
  assert(matchesChecksum(memory.data, records.foundAt), "a projection's record is intact in memory");
  return readCells(memory, records.foundAt);
}

const record = new PackedWriter();

export function putCells(map: CellMap, key: string, cells: readonly Cell[], edit: Edit): CellMap {
  record.reset().u16(key.length);
  record.codeUnits(key);
  const value = record.beginLength();
  for (const cell of cells) record.cell(cell);
  record.u16(0);
  record.endLength(value);
  writeChecksum(record.data, record.length - checksumBytes);
  return map.put(key, record.data, 0, edit);
}

/** The empty group that this row belongs to. */
export function emptyGroup({ folds, by }: Grouping, row: readonly Cell[]): Cell[] {
  const group: Cell[] = [0];
  for (let i = 0; i < folds.length; i++) group.push(0, null, null);
  for (const place of by) group.push(row[place] as Cell);
  return group;
}

/** Whether the aggregate needs each distinct value, to stay correct when one is removed. */
export const keepsValues = ({ kind }: Fold): boolean => kind === 'min' || kind === 'max' || kind === 'countDistinct';

const decimalSumAt = (group: readonly Cell[], at: number): DecimalSum =>
  new DecimalSum().add((group[at + 1] as string | null) ?? '0');

export const exactSumAt = (group: readonly Cell[], at: number): ExactSum =>
  ExactSum.fromCells((group[at + 1] ?? 0) as number | string, (group[at + 2] ?? 0) as number);

/**
 * Adds a row to the group's counts and sums, or removes it. The caller updates the results of aggregates that keep
 * values.
 */
export function changeTotals({ folds }: Grouping, group: Cell[], row: readonly Cell[], by: 1 | -1): void {
  group[0] = (group[0] as number) + by;
  for (let i = 0; i < folds.length; i++) {
    const { kind, place, type } = folds[i] as Fold;
    const cell = place < 0 ? null : (row[place] as Cell);
    if (cell === null) continue;
    const at = foldAt(i);
    group[at] = (group[at] as number) + by;
    if (group[at] === 0) group.fill(null, at + 1, at + cellsPerFold);
    else if (kind !== 'sum' && kind !== 'avg') continue;
    else if (type === 'decimal')
      group[at + 1] = decimalSumAt(group, at)
        .add(cell as string, by)
        .total();
    else {
      assert(typeof cell === 'number' || typeof cell === 'bigint', 'only numbers are added up');
      const sum = exactSumAt(group, at);
      sum.add(by === 1 ? cell : -cell);
      [group[at + 1], group[at + 2]] = sum.cells();
    }
  }
}

function resultOf(fold: Fold, group: readonly Cell[], at: number): Cell {
  const { kind, place, type } = fold;
  const count = group[place < 0 ? 0 : at] as number;
  if (kind === 'count') return count;
  if (count === 0) return kind === 'countDistinct' ? 0 : null;
  if (keepsValues(fold)) return group[at + 1] as Cell;
  if (type === 'decimal') return kind === 'avg' ? decimalSumAt(group, at).over(count) : (group[at + 1] as Cell);
  return sumOrMean(exactSumAt(group, at), fold, count);
}

/** The group as a row: the values that its rows share, then the aggregates. */
export const shownCells = ({ folds }: Grouping, group: readonly Cell[]): readonly Cell[] => [
  ...group.slice(foldAt(folds.length)),
  ...folds.map((fold, i) => resultOf(fold, group, foldAt(i))),
];

/** Null if the result overflows its type. */
export function sumOrMean(sum: ExactSum, { kind, type }: Fold, count: number): Cell {
  if (kind === 'sum' && columnRules[type].cell === 'integer') {
    const whole = sum.toInt();
    return isInt64(whole) ? normalInt(whole) : null;
  }
  const rounded = kind === 'avg' ? sum.over(count) : sum.toFloat();
  return Number.isFinite(rounded) ? rounded : null;
}

/** Bytes that a group counts for, without the values kept for `min` and `max`. */
export const emptyGroupBytes = (grouping: Grouping, key: string): number =>
  key.length + groupOverheadBytes + grouping.folds.length * valuesOverheadBytes;

/** Length of the longest key that the row would add to its group. The usual key limit applies to it. */
export function longestKey({ folds }: Grouping, row: readonly Cell[]): number {
  let longest = 0;
  for (const fold of folds) {
    const cell = keepsValues(fold) ? (row[fold.place] as Cell) : null;
    if (typeof cell === 'string' || cell instanceof Uint8Array) {
      longest = Math.max(longest, keyPart(fold.type, false, cell).length);
    }
  }
  return longest;
}
