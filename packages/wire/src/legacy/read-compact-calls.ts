import { acceptsMember, type KeyRead, storedCellEnd } from '@kimberlite/language/shapes';
import { ColumnList, PackedFields } from '@kimberlite/language/packed';
import { columnsMax, type ParsedCommand } from '@kimberlite/language';
import { isName, isSelectable } from '@kimberlite/language/validation';
import { ByteReader, viewOf } from '../compact/byte-reader.ts';
import { readCell, readNames } from '../compact/cells.ts';
import { ParseCache } from '../compact/parse-cache.ts';

// Reads the compact calls of protocol version 2, which released clients send and logs hold:
//   call: heading · options, except in a Get · a cell for each column of `row` or `key`, and of `set`
//   heading: `compactMarker` · length of the layout u16 · tenant id i64 · layout
//   layout: index in `kinds` u8 · three lists of names: the table, `row` or `key`, and `set` or `select`
//   options: a byte with a bit for each of `optionNames`, lowest first · a cell for each bit that is set

export const kinds = ['Insert', 'Upsert', 'Update', 'Delete', 'Get'] as const;
export const optionNames = ['ifVersion', 'idempotencyId', 'ttlMs', 'expiresAt'] as const;

const expiryBits = 0b1100;
const allowedBits = { Insert: 0b1110, Upsert: 0b1111, Update: 0b1111, Delete: 0b0011 };

interface Layout {
  readonly kind: (typeof kinds)[number];
  readonly table: string;
  readonly columns: ColumnList;
  readonly others: ColumnList;
}

export interface Heading {
  readonly tenantId: number;
  readonly layout: Layout;
}

const isNameList = (names: readonly string[], countMax: number, accepts: (name: string) => boolean): boolean =>
  names.length > 0 && names.length <= countMax && names.every(accepts) && new Set(names).size === names.length;

function parseLayout(encoded: Uint8Array): Layout | null {
  const reader = new ByteReader(encoded, 0);
  const kind = kinds[reader.u8()];
  const [[table, surplus], names, others] = [readNames(reader), readNames(reader), readNames(reader)];
  if (!reader.isComplete || kind === undefined || !isName(table) || surplus !== undefined) return null;
  const areOthersValid =
    kind === 'Update'
      ? isNameList(others, columnsMax, isName)
      : others.length === 0 || (kind === 'Get' && isNameList(others, columnsMax + 2, isSelectable));
  if (!areOthersValid || !isNameList(names, columnsMax, isName)) return null;
  return { kind, table, columns: new ColumnList(names), others: new ColumnList(others) };
}

const layouts = /* @__PURE__ */ new ParseCache(parseLayout);

/**
 * Reads a call's heading, starting after `compactMarker`. Like the other readers here, it returns null for malformed
 * input.
 */
export function readHeading(reader: ByteReader): Heading | null {
  const length = reader.u16();
  const tenantId = reader.natural();
  const from = reader.take(length);
  const layout = reader.failed || tenantId === 0 ? null : layouts.get(reader.bytes, from, reader.at);
  return layout && { tenantId, layout };
}

function readFields(reader: ByteReader, data: DataView, list: ColumnList): PackedFields {
  const fields = new PackedFields(list.names, reader.bytes, data, reader.at, list);
  for (let left = list.names.length; left > 0; left--) {
    reader.at = storedCellEnd(fields, reader.at);
    if (reader.at < 0) reader.fail();
  }
  return fields;
}

function readOptions(reader: ByteReader, type: keyof typeof allowedBits): object | null {
  const bits = reader.u8();
  if (bits === 0) return null;
  if ((bits & ~allowedBits[type]) !== 0 || (bits & expiryBits) === expiryBits) return reader.fail();
  const options: Record<string, unknown> = {};
  for (const [bit, name] of optionNames.entries()) {
    if ((bits >> bit) & 1 && !acceptsMember(name, (options[name] = readCell(reader)), type)) reader.fail();
  }
  return options;
}

export function readRowCommand(
  reader: ByteReader,
  data: DataView,
  { tenantId, layout }: Heading,
): ParsedCommand | null {
  const { kind: type, table } = layout;
  if (type === 'Get') return null;
  const options = readOptions(reader, type);
  const fields = readFields(reader, data, layout.columns);
  let command: ParsedCommand;
  if (type === 'Update') command = { type, tenantId, table, key: fields, set: readFields(reader, data, layout.others) };
  else if (type === 'Delete') command = { type, tenantId, table, key: fields };
  else command = { type, tenantId, table, row: fields };
  if (reader.failed) return null;
  return options === null ? command : Object.assign(command, options);
}

export function readCompactGet(body: Uint8Array): KeyRead | null {
  const { reader, data, end } = viewOf(body, 1);
  const heading = readHeading(reader);
  if (heading?.layout.kind !== 'Get') return null;
  const { table, columns, others } = heading.layout;
  const key = readFields(reader, data, columns);
  const select = others.names.length === 0 ? undefined : others.names;
  return !reader.failed && reader.at === end ? { tenantId: heading.tenantId, table, key, select } : null;
}
