import { assert } from '@kimberlite/base';
import { cellEnd, tags } from '../codec/packed.ts';
import type { KernelError } from '../error.ts';
import { columnPlacesMax } from '../limits.ts';
import {
  keyColumnMissing,
  keyColumnSet,
  notKeyColumn,
  notNullViolation,
  wrongValueType,
} from '../rejections/reject-row.ts';
import { columnNotFound } from '../rejections/reject-schema.ts';
import type { RowRecord } from '../state/row-record.ts';
import type { TableState } from '../state/state.ts';
import { showCell, toCell } from '../values/cell.ts';
import { columnNames, isDropped } from '../values/columns.ts';
import { keyPart } from '../values/key.ts';
import { type Fields, PackedFields, rowOfFields } from '../values/packed-fields.ts';
import { packedKeyPart, type RowView } from '../values/row-view.ts';
import type { Cell, Column, Row, Value } from '../values/value.ts';
import { columnRules } from '../values/column-rules.ts';

// Checks a command's fields against a table, and turns them into a key or a row's value. Packed fields that are already in
// their columns' stored form are copied as bytes. All others are decoded and take the general path, which alone converts
// values and builds rejections.

type Failure = KernelError | undefined;

/** The fields by column place: the offset of each packed cell or -1, or else each cell or undefined. */
const offsets = new Int32Array(columnPlacesMax);
const cells = new Array<Cell | undefined>(columnPlacesMax).fill(undefined);

function isStoredForm({ type, nullable }: Column, tag: number): boolean {
  if (tag === tags.null) return nullable;
  const { cell, isVerbatim } = columnRules[type];
  if (!isVerbatim) return false;
  switch (cell) {
    case 'text':
      return tag === tags.text;
    case 'integer':
      return tag === tags.safeInt || tag === tags.largeInt;
    case 'float':
      return tag === tags.safeInt || tag === tags.float;
    case 'bool':
      return tag === tags.false || tag === tags.true;
    case 'bytes':
      return tag === tags.bytes;
  }
}

/** Fills `offsets`. Returns false unless every field is a known column's stored form. */
function locate({ columns, places }: TableState, { names, data, from }: PackedFields): boolean {
  for (let place = 0; place < columns.length; place++) offsets[place] = -1;
  let at = from;
  for (let i = 0; i < names.length; i++) {
    const place = places.get(names[i] as string);
    if (place === undefined || !isStoredForm(columns[place] as Column, data.getUint8(at))) return false;
    offsets[place] = at;
    at = cellEnd(data, at);
  }
  return true;
}

function countGiven(places: readonly number[]): number {
  let count = 0;
  for (let i = 0; i < places.length; i++) if (offsets[places[i] as number] !== -1) count++;
  return count;
}

function lacksRequired({ defaults }: TableState): boolean {
  for (let place = 0; place < defaults.length; place++) {
    if (offsets[place] === -1 && defaults[place] === undefined) return true;
  }
  return false;
}

/** Reads a column's own member of a row. A name such as `constructor` finds a function on the prototype. */
function member(row: Row, name: string): Value | undefined {
  const value: unknown = row[name];
  return typeof value === 'function' ? undefined : (value as Value | undefined);
}

function setCell(table: TableState, place: number, value: Value): Failure {
  const column = table.columns[place] as Column;
  if (value === null && !column.nullable) return notNullViolation(table, column.name);
  const cell = value === null ? null : toCell(column.type, value);
  if (cell === undefined) return wrongValueType(table, column, value);
  cells[place] = cell;
  return undefined;
}

function unknownColumn(table: TableState, row: Row): KernelError {
  const unknown = Object.keys(row).find((name) => !table.places.has(name));
  assert(unknown !== undefined, 'a row with unmatched fields has an unknown column');
  return columnNotFound(table, unknown, columnNames(table));
}

function fillRow(table: TableState, row: Row): Failure {
  const { columns, defaults } = table;
  let found = 0;
  for (let place = 0; place < columns.length; place++) {
    const { name } = columns[place] as Column;
    const value = member(row, name);
    if (value === undefined) {
      if (defaults[place] === undefined) return notNullViolation(table, name);
      cells[place] = undefined;
      continue;
    }
    found++;
    const failure = setCell(table, place, value);
    if (failure !== undefined) return failure;
  }
  return Object.keys(row).length === found ? undefined : unknownColumn(table, row);
}

/** Checks an update's `set`. */
export function fillSet(table: TableState, set: Row): Failure {
  for (let place = 0; place < table.columns.length; place++) cells[place] = undefined;
  for (const name of Object.keys(set)) {
    const place = table.places.get(name);
    if (place === undefined) return unknownColumn(table, set);
    const failure = table.inKey[place] ? keyColumnSet(name) : setCell(table, place, set[name] as Value);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

function fillKey(table: TableState, key: Row): Failure {
  const { keyPlaces } = table;
  for (let i = 0; i < keyPlaces.length; i++) {
    const place = keyPlaces[i] as number;
    const { name } = table.columns[place] as Column;
    const value = member(key, name);
    const failure = value === undefined ? keyColumnMissing(name) : setCell(table, place, value);
    if (failure !== undefined) return failure;
  }
  if (Object.keys(key).length === keyPlaces.length) return undefined;
  const other = Object.keys(key).find((name) => !table.inKey[table.places.get(name) ?? -1]) ?? '';
  return table.places.has(other) ? notKeyColumn(other) : unknownColumn(table, key);
}

/** The key that the fields name, which must be exactly the primary key's columns. */
export function buildKey(table: TableState, fields: Fields): string | KernelError {
  const { keyPlaces, columns } = table;
  const isPacked = fields instanceof PackedFields && fields.names.length === keyPlaces.length;
  const packed = isPacked && locate(table, fields) && countGiven(keyPlaces) === keyPlaces.length ? fields : null;
  const failure = packed === null ? fillKey(table, rowOfFields(fields)) : undefined;
  if (failure !== undefined) return failure;
  let key = '';
  for (let i = 0; i < keyPlaces.length; i++) {
    const place = keyPlaces[i] as number;
    const column = columns[place] as Column;
    key +=
      packed === null
        ? keyPart(column.type, false, cells[place] as Cell)
        : packedKeyPart(column, packed, offsets[place] as number);
  }
  return key;
}

/** The primary key among fields that `buildKey` or `buildRow` has accepted, as rejections show it. */
export function shownKey(table: TableState, fields: Fields): Row {
  const row = rowOfFields(fields);
  const shown: Record<string, Value> = {};
  for (const place of table.keyPlaces) {
    const { name, type } = table.columns[place] as Column;
    const value = row[name] as Value;
    const cell = toCell(type, value) as Cell;
    // The rejection outlives the request, whose memory a bytes value may share.
    shown[name] = cell instanceof Uint8Array ? new Uint8Array(cell) : showCell(type, cell);
  }
  return shown;
}

/**
 * Writes the cells of a new row into a record that was just begun. With `old`, the fields are an update's `set`: other
 * columns keep their values, and dropped columns lose theirs.
 */
export function buildRow({ writer }: RowRecord, table: TableState, fields: Fields, old: RowView | null): Failure {
  const isLocated = fields instanceof PackedFields && locate(table, fields);
  const packed =
    isLocated && (old === null ? !lacksRequired(table) : countGiven(table.keyPlaces) === 0) ? fields : null;
  const failure = packed !== null ? undefined : (old === null ? fillRow : fillSet)(table, rowOfFields(fields));
  if (failure !== undefined) return failure;
  const { columns, defaults } = table;
  for (let place = 0; place < columns.length; place++) {
    const at = packed === null ? -1 : (offsets[place] as number);
    const cell = packed === null ? cells[place] : undefined;
    if (packed !== null && at >= 0) writer.range(packed.data, at, cellEnd(packed.data, at));
    else if (cell !== undefined) writer.cell(cell);
    else {
      const oldAt = old === null || isDropped(columns[place] as Column) ? -1 : old.locate(place);
      if (old !== null && oldAt >= 0) writer.range(old.memory.data, oldAt, cellEnd(old.memory.data, oldAt));
      else writer.cell(defaults[place] as Cell);
    }
  }
  return undefined;
}
