import { err, isNatural, ok, replyBytesMax, type Result } from '@kimberlite/base';
import type { ColumnType, KernelError, Plan, QueryAnswer, RelatedTypes, Row } from '@kimberlite/language';
import { isColumnType } from '@kimberlite/language/values';
import { decodeRowAnswer } from '../compact/row-answer.ts';
import { isCompact } from '../compact/marker.ts';
import { pack } from '../encoding/msgpack.ts';
import { unpack } from '../encoding/unpack-message.ts';
import { isKernelError } from './outcomes.ts';
import { type WireError, wireError } from '../wire-error.ts';

// The answer to a query. Column names and types are sent once, and each row is a list of values. That is smaller and
// faster than a map per row, and lets the client distinguish an int from a timestamp. In place of a type, a relation
// has the names and types of its own columns and whether it is a list, and its rows have the same form.

/** An answer with the types of its columns, as far as they are known. */
export interface TypedAnswer extends QueryAnswer {
  readonly types: Readonly<Record<string, ColumnType>>;
  /** The column types for the relations in the query's `with`. */
  readonly related?: RelatedTypes | undefined;
}

type Types = TypedAnswer['types'];

/**
 * Turns rows into lists of values. One packer handles the query's own rows or those of one relation, which all have the
 * same columns as the first row.
 */
class RowPacker {
  private columns: readonly string[] = [];
  /** The packer for the related rows in each column, or undefined for a column that is not a relation. */
  private nested: readonly (RowPacker | undefined)[] | null = null;
  private isMany = false;
  private readonly types: Types;
  private readonly related: RelatedTypes | undefined;

  constructor(types: Types, related: RelatedTypes | undefined) {
    this.types = types;
    this.related = related;
  }

  /** The column names and types, and whether the value was a list of rows. Call it after the rows have been packed. */
  heading(): readonly [columns: readonly string[], kinds: readonly unknown[], isMany: boolean] {
    const kinds = this.columns.map((column, i) => this.nested?.[i]?.heading() ?? this.types[column] ?? null);
    return [this.columns, kinds, this.isMany];
  }

  pack(value: Row | readonly Row[]): unknown[] {
    this.isMany = Array.isArray(value);
    return Array.isArray(value) ? value.map((row) => this.packRow(row)) : this.packRow(value as Row);
  }

  private packRow(row: Row): unknown[] {
    const nested = this.nested ?? this.learn(row);
    return this.columns.map((column, i) => {
      const value = row[column] ?? null;
      return value === null ? null : (nested[i]?.pack(value as Row) ?? value);
    });
  }

  private learn(first: Row): readonly (RowPacker | undefined)[] {
    this.columns = Object.keys(first);
    this.nested = this.columns.map((column) => {
      const level = this.related?.get(column);
      return level && new RowPacker(level.types, level.related);
    });
    return this.nested;
  }
}

/** The error for an answer of this size. */
export function tooLarge(bytes: number): KernelError {
  const reason = `the result is ${bytes} bytes, over the reply limit of ${replyBytesMax}`;
  const message = `${reason}; select fewer columns, or lower the limit and page with the cursor`;
  return { code: 'StateTransitionFailed', message, retryable: false, reason };
}

/** Encodes an answer of any size. The bytes are valid until the next value is packed. */
export function packAnswer(answer: QueryAnswer, types: Types, related?: RelatedTypes): Uint8Array {
  const { rows, cursor, position, timestamp, plan } = answer;
  const packer = new RowPacker(types, related);
  const lists = packer.pack(rows);
  const [columns, kinds] = packer.heading();
  return pack([columns, kinds, lists, cursor ?? null, position, timestamp, plan ?? null]);
}

/**
 * Encodes an answer in at most `replyBytesMax` bytes. JSON can be larger here than the kernel counts: `0.5` takes nine
 * bytes, not three. An oversized answer is retried through `askAgain` with fewer rows, or becomes an error.
 */
export function encodeQueryAnswer(
  answer: Result<QueryAnswer, KernelError>,
  types: Readonly<Record<string, ColumnType>> = {},
  askAgain?: (limit: number) => Result<QueryAnswer, KernelError>,
): Uint8Array {
  if (!answer.ok) return new Uint8Array(pack([answer.error]));
  const { rows } = answer.value;
  const bytes = packAnswer(answer.value, types);
  if (bytes.length <= replyBytesMax) return new Uint8Array(bytes);
  if (askAgain === undefined || rows.length < 2) return new Uint8Array(pack([tooLarge(bytes.length)]));
  return encodeQueryAnswer(askAgain(rows.length >> 1), types, askAgain);
}

export const isList = (value: unknown): value is readonly unknown[] => Array.isArray(value);
export const isTextList = (value: unknown): value is readonly string[] =>
  isList(value) && value.every((v) => typeof v === 'string');

/** The columns of one level of an answer. */
interface Heading {
  readonly columns: readonly string[];
  readonly types: Types;
  readonly related: ReadonlyMap<string, Heading> | undefined;
  readonly isMany: boolean;
}

/**
 * Parses the column names and types of an answer, or returns null if they are malformed. The recursion is safe, because
 * the MessagePack decoder has limited the nesting depth.
 */
function unpackedHeading(columns: unknown, kinds: unknown, isMany: unknown): Heading | null {
  if (!isTextList(columns) || !isList(kinds) || typeof isMany !== 'boolean') return null;
  if (kinds.length !== columns.length || columns.includes('__proto__')) return null;
  const types: Record<string, ColumnType> = {};
  let related: Map<string, Heading> | undefined;
  for (let i = 0; i < columns.length; i++) {
    const kind = kinds[i];
    if (isColumnType(kind)) types[columns[i] as string] = kind;
    else if (isList(kind)) {
      const nested = unpackedHeading(kind[0], kind[1], kind[2]);
      if (nested === null) return null;
      related ??= new Map();
      related.set(columns[i] as string, nested);
    }
  }
  return { columns, types, related, isMany };
}

function unpackedRow({ columns, related }: Heading, list: unknown): Row | null {
  if (!isList(list) || list.length !== columns.length) return null;
  const row: Record<string, unknown> = {};
  for (let i = 0; i < columns.length; i++) row[columns[i] as string] = list[i];
  if (related === undefined) return row as Row;
  for (const [name, nested] of related) {
    if (row[name] === null && !nested.isMany) continue;
    row[name] = nested.isMany ? unpackedRows(nested, row[name]) : unpackedRow(nested, row[name]);
    if (row[name] === null) return null;
  }
  return row as Row;
}

function unpackedRows(heading: Heading, lists: unknown): Row[] | null {
  if (!isList(lists)) return null;
  const rows: Row[] = [];
  for (const list of lists) {
    const row = unpackedRow(heading, list);
    if (row === null) return null;
    rows.push(row);
  }
  return rows;
}

/** Decodes a query's answer or rejection. Never throws. */
export function decodeQueryAnswer(body: Uint8Array): Result<Result<TypedAnswer, KernelError>, WireError> {
  if (isCompact(body)) {
    const answer = decodeRowAnswer(body);
    return answer.ok ? ok(answer) : answer;
  }
  const value = unpack(body);
  if (!value.ok) return value;
  const refused = wireError('shape', 'malformed query result');
  if (!isList(value.value)) return refused;
  if (value.value.length === 1) {
    const [error] = value.value;
    return isKernelError(error) ? ok(err(error)) : refused;
  }
  const [columns, kinds, lists, cursor, position, timestamp, plan] = value.value;
  if (value.value.length !== 7) return refused;
  if (!isNatural(position) || !isNatural(timestamp) || typeof plan !== 'object') return refused;
  if (cursor !== null && typeof cursor !== 'string') return refused;
  const heading = unpackedHeading(columns, kinds, true);
  const rows = heading && unpackedRows(heading, lists);
  if (heading === null || rows === null) return refused;
  const { types, related } = heading;
  const answer: { -readonly [K in keyof TypedAnswer]: TypedAnswer[K] } = { rows, types, position, timestamp };
  if (related !== undefined) answer.related = related;
  if (cursor !== null) answer.cursor = cursor;
  if (plan !== null) answer.plan = plan as Plan;
  return ok(ok(answer));
}
