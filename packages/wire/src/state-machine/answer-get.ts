import { replyBytesMax } from '@kimberlite/base';
import {
  type Cell,
  type Column,
  columnTypes,
  findPackedRow,
  type KernelState,
  type KeyRead,
  type PackedRowRead,
  type RowView,
} from '@kimberlite/kernel';
import { sentType } from '../client/sent-type.ts';
import { cellBytesMax, writeCell } from '../compact/cells.ts';
import { compactMarker } from '../compact/marker.ts';
import { SlabWriter } from '../compact/slab-writer.ts';

// Answers a read by key by copying the row's stored cells. compact/row-answer.ts has the layout.

type Table = PackedRowRead['table'];

const versionPlace = -1;
const expiryPlace = -2;
const versionColumn: Column = { name: '$version', type: 'int', nullable: false };
const expiryColumn: Column = { name: '$expiresAt', type: 'timestamp', nullable: true };

/** Bytes of the marker, the length of the columns, the position and the timestamp. */
const fixedBytes = 19;

const writer = new SlabWriter();

/** The places of the columns to show. Null if `select` names an unknown one. */
function shownPlaces({ columns, places }: Table, select: readonly string[] = []): readonly number[] | null {
  const shown: number[] = [];
  if (select.length === 0) {
    for (let place = 0; place < columns.length; place++) if (columns[place]?.name !== '') shown.push(place);
  }
  for (const name of select) {
    const place =
      name === versionColumn.name ? versionPlace : name === expiryColumn.name ? expiryPlace : places.get(name);
    if (place === undefined) return null;
    shown.push(place);
  }
  return shown;
}

const columnAt = ({ columns }: Table, place: number): Column =>
  place >= 0 ? (columns[place] as Column) : place === versionPlace ? versionColumn : expiryColumn;

/** A value that is not among the row's cells. A row lacks the columns that were added after it was written. */
const unstoredCell = ({ defaults }: Table, row: RowView, place: number): Cell =>
  place >= 0 ? (defaults[place] as Cell) : place === versionPlace ? row.version : (row.expiresAt ?? null);

const startOf = (row: RowView, place: number): number => (place < 0 ? -1 : row.locate(place));

function endOf(row: RowView, place: number): number {
  const next = row.locate(place + 1);
  return next < 0 ? row.to : next;
}

function cellsBytesMax(table: Table, row: RowView, shown: readonly number[]): number {
  let bytes = 0;
  for (const place of shown) {
    const from = startOf(row, place);
    bytes += from < 0 ? cellBytesMax(unstoredCell(table, row, place)) : endOf(row, place) - from;
  }
  return bytes;
}

function writeCells(table: Table, row: RowView, shown: readonly number[]): void {
  for (const place of shown) {
    const from = startOf(row, place);
    if (from < 0) writeCell(writer, unstoredCell(table, row, place));
    else writer.range(row.memory.bytes, from, endOf(row, place));
  }
}

function writeColumns(table: Table, shown: readonly number[]): void {
  writer.u8(shown.length);
  for (const place of shown) {
    const { name } = columnAt(table, place);
    writer.u8(name.length);
    for (let i = 0; i < name.length; i++) writer.u8(name.charCodeAt(i));
  }
  for (const place of shown) writer.u8(columnTypes.indexOf(sentType(columnAt(table, place).type)));
}

/** Null unless the Get names a whole primary key and known columns of a table; the kernel's `query` handles the rest. */
export function answerGet(state: KernelState, { tenantId, table: name, key, select }: KeyRead): Uint8Array | null {
  const found = findPackedRow(state, tenantId, name, key);
  const selected = found === undefined ? null : shownPlaces(found.table, select);
  if (found === undefined || selected === null) return null;
  const { table, row } = found;
  const shown = row === null ? [] : selected;
  let columnsBytes = 1;
  for (const place of shown) columnsBytes += 2 + columnAt(table, place).name.length;
  const bytesMax = fixedBytes + columnsBytes + (row === null ? 0 : cellsBytesMax(table, row, shown));
  if (bytesMax > replyBytesMax) return null;
  writer.begin(bytesMax);
  writer.u8(compactMarker);
  writer.u16(columnsBytes);
  writeColumns(table, shown);
  writer.i64(state.position);
  writer.i64(state.timestamp);
  if (row !== null) writeCells(table, row, shown);
  return writer.finish();
}
