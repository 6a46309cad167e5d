import { assert } from '@kimberlite/base';
import { parseCanonicalJson } from './canonical-json.ts';
import { columnRules } from './column-rules.ts';
import { toBase64 } from './text-forms.ts';
import type { Cell, Column, ColumnType, JsonValue, Row, StoredRow, Value } from './value.ts';

// Converts between the values in commands and the cells in the state. That needs the column's type, so it happens in
// apply and query, not in `validate`.

/**
 * The canonical cell of a non-null value, or undefined when the column's type does not take it. Bytes are not copied.
 */
export const toCell = (type: ColumnType, value: Value): Cell | undefined => columnRules[type].toCell(value);

/** Converts a stored cell to its public value. */
export function showCell(type: ColumnType, cell: Cell): Value {
  if (type !== 'json' || cell === null) return cell;
  assert(typeof cell === 'string', 'a json cell is its canonical text');
  return parseCanonicalJson(cell);
}

/** A cell as a value that shares no memory. A cell's bytes may belong to a request, or to a column's default. */
export const keptValue = (type: ColumnType, cell: Cell): Value =>
  cell instanceof Uint8Array ? new Uint8Array(cell) : showCell(type, cell);

/** What a row shows in a column that was added after it was written. */
export const unstoredValue = ({ original, default: given = null }: Column): Value =>
  original === undefined ? given : original;

/** Converts a stored row to an object keyed by column name. */
export function showRow(columns: readonly Column[], row: StoredRow): Row {
  const { cells } = row;
  assert(columns.length >= cells.length, 'a row has no more cells than column slots');
  const shown: Record<string, Value> = {};
  for (let i = 0; i < columns.length; i++) {
    const column = columns[i] as Column;
    const { name, type } = column;
    // An older row still has a cell for a dropped column, and none for a column that was added later.
    if (name !== '') shown[name] = i < cells.length ? showCell(type, cells[i] as Cell) : unstoredValue(column);
  }
  return shown;
}

/** The `got` field of a TypeMismatch. It is stored, so changing it needs a protocol version. */
export function kindOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'list';
  if (value instanceof Uint8Array) return 'bytes';
  return typeof value === 'object' ? 'record' : typeof value;
}

/**
 * Converts an outcome, row or answer to JSON: bigints become decimal strings, bytes become base64, and undefined fields
 * are omitted. The input must come from the kernel, which bounds its depth.
 */
export function toJson(value: unknown): JsonValue {
  if (typeof value === 'bigint') return value.toString();
  if (value instanceof Uint8Array) return toBase64(value);
  if (Array.isArray(value)) return value.map(toJson);
  if (typeof value === 'object' && value !== null) {
    const shown: Record<string, JsonValue> = {};
    for (const [key, member] of Object.entries(value)) if (member !== undefined) shown[key] = toJson(member);
    return shown;
  }
  return value === undefined ? null : (value as JsonValue);
}
