import type { Cell, Column, Row, Value } from '@kimberlite/language';
import { type Fields, rowOfFields, type RowView } from '@kimberlite/language/packed';
import { showCell, toCell } from '@kimberlite/language/values';
import type { TableColumns } from './columns.ts';

function keyRow({ keyPlaces, columns }: TableColumns, cellOf: (column: Column, place: number) => Cell): Row {
  const shown: Record<string, Value> = {};
  for (const place of keyPlaces) {
    const column = columns[place] as Column;
    const cell = cellOf(column, place);
    // Copy bytes, because they may share the request's memory and the rejection outlives the request.
    shown[column.name] = cell instanceof Uint8Array ? new Uint8Array(cell) : showCell(column.type, cell);
  }
  return shown;
}

/** A primary key that was looked up, as rejections show it. */
export function shownKey(table: TableColumns, key: Fields): Row {
  const row = rowOfFields(key);
  return keyRow(table, ({ name, type }) => (toCell(type, row[name] as Value) ?? row[name]) as Cell);
}

/** The primary key of a stored row, as rejections show it. */
export const shownKeyOf = (table: TableColumns, row: RowView): Row =>
  keyRow(table, (_, place) => row.cell(place) as Cell);
