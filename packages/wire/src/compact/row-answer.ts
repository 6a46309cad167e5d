import { ok, type Result } from '@kimberlite/base';
import type { Cell, ColumnType, Row, Value } from '@kimberlite/language';
import { columnTypes } from '@kimberlite/language/values';
import { isSelectable } from '@kimberlite/language/validation';
import type { TypedAnswer } from '../client/answers.ts';
import { type WireError, wireError } from '../wire-error.ts';
import { ByteReader } from './byte-reader.ts';
import { readCell, readNames } from './cells.ts';
import { ParseCache } from './parse-cache.ts';

// The answer to a read by primary key:
//   `compactMarker` · length of the columns u16 · columns · position i64 · timestamp i64 · a cell per column
// The columns are a list of names, then each one's index in `columnTypes` as a byte. There are none if no row was
// found. A json cell is its text.

interface Columns {
  readonly names: readonly string[];
  readonly isJson: readonly boolean[];
  readonly types: TypedAnswer['types'];
}

function parseColumns(encoded: Uint8Array): Columns | null {
  const reader = new ByteReader(encoded, 0);
  const listed = readNames(reader);
  const types: Record<string, ColumnType> = {};
  for (const name of listed) {
    const type = columnTypes[reader.u8()];
    if (type === undefined || !isSelectable(name)) return null;
    types[name] = type;
  }
  // Take the names from the keys instead of `listed`. V8 interns keys, so rows are built faster with them.
  const names = Object.keys(types);
  if (!reader.isComplete || names.length !== listed.length) return null;
  return { names, isJson: names.map((name) => types[name] === 'json'), types: Object.freeze(types) };
}

const parsedColumns = new ParseCache(parseColumns);

function parseJsonCell(reader: ByteReader, cell: Cell): Value {
  if (cell === null) return null;
  try {
    return typeof cell === 'string' ? (JSON.parse(cell) as Value) : reader.fail();
  } catch {
    return reader.fail();
  }
}

function readRow(reader: ByteReader, { names, isJson }: Columns): Row {
  const row: Record<string, Value> = {};
  for (let i = 0; i < names.length; i++) {
    const cell = readCell(reader);
    row[names[i] as string] = isJson[i] ? parseJsonCell(reader, cell) : cell;
  }
  return row;
}

/**
 * Decodes the answer to a read by primary key. Never throws. Answers with the same columns share one `types` object.
 */
export function decodeRowAnswer(body: Uint8Array): Result<TypedAnswer, WireError> {
  const reader = new ByteReader(body, 1);
  const from = reader.take(reader.u16());
  const columns = reader.failed ? null : parsedColumns.get(body, from, reader.at);
  if (columns !== null) {
    const position = reader.natural();
    const timestamp = reader.natural();
    const rows = columns.names.length === 0 ? [] : [readRow(reader, columns)];
    if (reader.isComplete) return ok({ rows, types: columns.types, position, timestamp });
  }
  return wireError('shape', 'malformed query result');
}
