import { encodeUtf8, replyBytesMax } from '@kimberlite/base';
import {
  type Cell,
  type Column,
  columnTypes,
  findPackedRow,
  movedProblem,
  type KernelState,
  type KeyRead,
  type PackedRowRead,
  type RowView,
} from '@kimberlite/kernel';
import { cellBytesMax, compactMarker, sentType, SlabWriter, writeCell } from '@kimberlite/wire/internal';

// Answers a read by key by copying the row's stored cells. compact/row-answer.ts has the layout.

type Table = PackedRowRead['table'];

const versionPlace = -1;
const expiryPlace = -2;
const versionColumn: Column = { name: '$version', type: 'int', nullable: false };
const expiryColumn: Column = { name: '$expiresAt', type: 'timestamp', nullable: true };

/** Bytes of the position and the timestamp. */
const fixedBytes = 16;

const writer = new SlabWriter();

/**
 * The indexes of the selected columns in a stored row, with negative values for `$version` and `$expiresAt`. Null if
 * `select` names an unknown column.
 */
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

/** What the answers for one selection of a table's columns share. */
interface Layout {
  readonly select: KeyRead['select'];
  readonly shown: readonly number[];
  /**
   * Whether the selection is the table's first columns in their stored order. Their cells can then be copied from a row
   * as one range.
   */
  readonly isPrefix: boolean;
  /** The answer's bytes before its position. */
  readonly heading: Uint8Array;
}

function headingOf(shown: readonly Column[]): Uint8Array {
  const names = shown.flatMap(({ name }) => [name.length, ...encodeUtf8(name)]);
  const listed = [shown.length, ...names, ...shown.map(({ type }) => columnTypes.indexOf(sentType(type)))];
  return Uint8Array.from([compactMarker, listed.length >> 8, listed.length, ...listed]);
}

const noRowHeading = headingOf([]);

/**
 * Caches each table's latest layouts, keyed by its list of columns. A layout is found by the identity of `select`,
 * because reads of the same shape share that array.
 */
const layouts = new WeakMap<Table['columns'], readonly Layout[]>();
/** Bounds the memory per table. Few applications read one table in more ways. */
const layoutsPerTableMax = 8;

function layoutOf(table: Table, select: Layout['select']): Layout | null {
  const known = layouts.get(table.columns) ?? [];
  for (const layout of known) if (layout.select === select) return layout;
  const shown = shownPlaces(table, select);
  if (shown === null) return null;
  const isPrefix = shown.every((place, i) => place === i);
  const layout = { select, shown, isPrefix, heading: headingOf(shown.map((place) => columnAt(table, place))) };
  layouts.set(table.columns, [layout, ...known.slice(0, layoutsPerTableMax - 1)]);
  return layout;
}

/**
 * Answers a read by primary key. Returns null unless it names a whole primary key and known columns of a table. The
 * caller then runs it as an ordinary query.
 */
export function answerGet(state: KernelState, { tenantId, table: name, key, select }: KeyRead): Uint8Array | null {
  if (movedProblem(state, tenantId) !== undefined) return null;
  const found = findPackedRow(state, tenantId, name, key);
  const layout = found === undefined ? null : layoutOf(found.table, select);
  if (found === undefined || layout === null) return null;
  const { table, row } = found;
  const { shown } = layout;
  const heading = row === null ? noRowHeading : layout.heading;
  const isRange = row !== null && layout.isPrefix && row.locate(shown.length - 1) >= 0;
  const cellsBytes =
    row === null ? 0 : isRange ? endOf(row, shown.length - 1) - row.cellsAt : cellsBytesMax(table, row, shown);
  const bytesMax = heading.length + fixedBytes + cellsBytes;
  if (bytesMax > replyBytesMax) return null;
  writer.begin(bytesMax);
  writer.raw(heading);
  writer.i64(state.position);
  writer.i64(state.timestamp);
  if (isRange) writer.range(row.memory.bytes, row.cellsAt, row.cellsAt + cellsBytes);
  else if (row !== null) writeCells(table, row, shown);
  return writer.finish();
}
