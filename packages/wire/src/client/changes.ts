import { isNatural, ok, type Result } from '@kimberlite/base';
import type { Change, ChangeFilter, ColumnType, Row, Value } from '@kimberlite/language';
import { isColumnType } from '@kimberlite/language/values';
import { isList, isTextList } from './answers.ts';
import { sentType } from '../legacy/sent-type.ts';
import { pack } from '../encoding/msgpack.ts';
import { unpack } from '../encoding/unpack-message.ts';
import { type WireError, wireError } from '../wire-error.ts';

// Changes are sent to watchers as [shapes, changes]. Each message describes a table's columns once, and its rows are
// lists of values. An empty body means no changes.
//   shape: [table, column names, column types] · change: [position, timestamp, session, shape, what, before, after]

/** A change as a client sees it. */
export interface WatchedChange extends Omit<Change, 'columns'> {
  readonly types: Readonly<Record<string, ColumnType>>;
}

export const encodeChangeFilter = (filter: ChangeFilter): Uint8Array => pack(filter);

const valuesOf = (row: Row | null, names: readonly string[]): readonly Value[] | null =>
  row && names.map((name) => row[name] ?? null);

export function encodeChanges(changes: readonly Change[]): Uint8Array {
  const shapes: [table: string, names: readonly string[], types: readonly ColumnType[]][] = [];
  const numbers = new Map<Change['columns'], number>();
  const packed = changes.map(({ position, timestamp, session, table, change, before, after, columns }) => {
    let number = numbers.get(columns);
    if (number === undefined || shapes[number]?.[0] !== table) {
      const named = columns.filter(({ name }) => name !== '');
      number = shapes.push([table, named.map(({ name }) => name), named.map(({ type }) => sentType(type))]) - 1;
      numbers.set(columns, number);
    }
    const names = shapes[number]?.[1] ?? [];
    return [position, timestamp, session, number, change, valuesOf(before, names), valuesOf(after, names)];
  });
  return new Uint8Array(pack([shapes, packed]));
}

const callColumns = [
  { name: 'json', type: 'text', nullable: true },
  { name: 'error', type: 'text', nullable: true },
] as const;

/**
 * A result of a live call travels as one inserted row. It has the result in `json`, or else a kernel error as JSON in
 * `error`.
 */
export const encodeCallResult = (position: number, after: Row): Uint8Array =>
  encodeChanges([
    { position, timestamp: 0, session: 0, table: '', change: 'insert', before: null, after, columns: callColumns },
  ]);

type Shape = readonly [table: string, names: readonly string[], types: readonly ColumnType[]];

function isShape(value: unknown): value is Shape {
  if (!isList(value) || value.length !== 3) return false;
  const [table, names, types] = value;
  if (typeof table !== 'string' || !isTextList(names) || names.includes('__proto__')) return false;
  return isList(types) && types.length === names.length && types.every(isColumnType);
}

const kinds: Readonly<Record<Change['change'], true>> = {
  insert: true,
  update: true,
  delete: true,
  expire: true,
  drop: true,
};
const isKind = (value: unknown): value is Change['change'] => typeof value === 'string' && Object.hasOwn(kinds, value);

/** Undefined if the row is malformed. */
function rowOf(names: readonly string[], values: unknown): Row | null | undefined {
  if (values === null) return null;
  if (!isList(values) || values.length !== names.length) return undefined;
  const row: Record<string, Value> = {};
  for (let i = 0; i < names.length; i++) row[names[i] as string] = values[i] as Value;
  return row;
}

function changeOf(value: unknown, shapes: readonly Shape[]): WatchedChange | null {
  if (!isList(value) || value.length !== 7) return null;
  const [position, timestamp, session, number, change, from, to] = value;
  const shape = isNatural(number) ? shapes[number] : undefined;
  if (shape === undefined || !isKind(change)) return null;
  if (!isNatural(position) || !isNatural(timestamp) || !isNatural(session)) return null;
  const [table, names, kindsOfColumns] = shape;
  const before = rowOf(names, from);
  const after = rowOf(names, to);
  if (before === undefined || after === undefined) return null;
  const types = rowOf(names, kindsOfColumns) as WatchedChange['types'];
  return { position, timestamp, session, table, change, before, after, types };
}

/** Decodes a batch of changes. Never throws. */
export function decodeChanges(body: Uint8Array): Result<readonly WatchedChange[], WireError> {
  if (body.length === 0) return ok([]);
  const value = unpack(body);
  if (!value.ok) return value;
  const refused = wireError('shape', 'malformed batch of changes');
  const [shapes, packed] = isList(value.value) ? value.value : [];
  if (!isList(shapes) || !shapes.every(isShape) || !isList(packed)) return refused;
  const changes: WatchedChange[] = [];
  for (const each of packed) {
    const change = changeOf(each, shapes);
    if (change === null) return refused;
    changes.push(change);
  }
  return ok(changes);
}
