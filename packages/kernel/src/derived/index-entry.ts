import { assert } from '@kimberlite/base';
import { showCell } from '../values/cell.ts';
import { wholeCells } from '../values/columns.ts';
import type { KernelError } from '../error.ts';
import { keyPart } from '../values/key.ts';
import { keyBytesMax } from '../limits.ts';
import * as reject from '../rejections/reject.ts';
import type { IndexState, TableState } from '../state/state.ts';
import type { Cell, Column, Value } from '../values/value.ts';

/** The key of a row: the key parts of its primary key columns. */
export function rowKey(table: TableState, cells: readonly Cell[]): string {
  return indexPartsKey(table, table.keyPlaces, cells);
}

/** The joined key parts of some columns of a row. */
export function indexPartsKey(table: TableState, places: readonly number[], cells: readonly Cell[]): string {
  assert(places.length > 0, 'a key has at least one column');
  let key = '';
  for (let i = 0; i < places.length; i++) {
    const place = places[i] as number;
    const { type, nullable } = table.columns[place] as Column;
    key += keyPart(type, nullable, cells[place] as Cell);
  }
  return key;
}

/** The key of a stored row's entry in an index: the indexed columns, then the row's key. */
export function indexEntryKey(table: TableState, index: IndexState, key: string, cells: readonly Cell[]): string {
  assert(index.table === table.name && index.tenantId === table.tenantId, 'an index belongs to its table');
  return indexPartsKey(table, index.places, wholeCells(table, cells)) + key;
}

/** Why an index cannot have a row, whose indexed columns have the key `parts`: they are too long, or another row has them. */
export function entryProblem(
  table: TableState,
  index: IndexState,
  parts: string,
  key: string,
  cells: readonly Cell[],
): KernelError | undefined {
  if (parts.length > keyBytesMax) {
    return reject.rowTooLarge(table, { kind: 'index', name: index.name }, parts.length, keyBytesMax);
  }
  if (!index.unique || index.places.some((place) => cells[place] === null)) return undefined;
  const at = index.entries.ascend(parts);
  if (at.key?.startsWith(parts) !== true || at.value === key) return undefined;
  const shown: Record<string, Value> = {};
  for (const place of index.places) {
    const { name, type } = table.columns[place] as Column;
    shown[name] = showCell(type, cells[place] as Cell);
  }
  return reject.uniqueViolation(table, index.name, shown);
}
