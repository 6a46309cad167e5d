import { err, isNatural, ok, replyBytesMax, type Result } from '@kimberlite/base';
import {
  type ColumnType,
  isColumnType,
  type KernelError,
  type Plan,
  type QueryAnswer,
  type Row,
  type Value,
} from '@kimberlite/kernel';
import { decodeRowAnswer } from '../compact/row-answer.ts';
import { isCompact } from '../compact/shapes.ts';
import { pack, unpack } from '../encoding/msgpack.ts';
import { isKernelError } from './outcomes.ts';
import { type WireError, wireError } from '../wire-error.ts';

// The answer to a query. Column names and types are sent once, and each row is a list of values. That is smaller and
// faster than a map per row, and lets the client distinguish an int from a timestamp.

/** An answer with the types of its columns, as far as they are known. */
export interface TypedAnswer extends QueryAnswer {
  readonly types: Readonly<Record<string, ColumnType>>;
}

function tooLarge(bytes: number): KernelError {
  const reason = `the result is ${bytes} bytes, over the reply limit of ${replyBytesMax}`;
  const message = `${reason}; select fewer columns, or lower the limit and page with the cursor`;
  return { code: 'StateTransitionFailed', message, retryable: false, reason };
}

/** Encodes an answer of any size. The bytes are valid until the next value is packed. */
export function packAnswer(answer: QueryAnswer, types: Readonly<Record<string, ColumnType>>): Uint8Array {
  const { rows, cursor, position, timestamp, plan } = answer;
  const [first] = rows;
  const columns = first === undefined ? [] : Object.keys(first);
  return pack([
    columns,
    columns.map((column) => types[column] ?? null),
    rows.map((row) => columns.map((column) => row[column] ?? null)),
    cursor ?? null,
    position,
    timestamp,
    plan ?? null,
  ]);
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

function unpackedRows(columns: readonly string[], lists: readonly unknown[]): Row[] | null {
  const rows: Row[] = [];
  for (const list of lists) {
    if (!isList(list) || list.length !== columns.length) return null;
    const row: Record<string, Value> = {};
    for (let i = 0; i < columns.length; i++) row[columns[i] as string] = list[i] as Value;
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
  if (value.value.length !== 7 || !isTextList(columns) || !isList(kinds) || !isList(lists)) return refused;
  if (!isNatural(position) || !isNatural(timestamp) || typeof plan !== 'object') return refused;
  if (cursor !== null && typeof cursor !== 'string') return refused;
  if (columns.includes('__proto__')) return refused;
  const rows = unpackedRows(columns, lists);
  if (rows === null || kinds.length !== columns.length) return refused;
  const types: Record<string, ColumnType> = {};
  for (let i = 0; i < columns.length; i++) {
    const kind = kinds[i];
    if (isColumnType(kind)) types[columns[i] as string] = kind;
  }
  const answer: { -readonly [K in keyof TypedAnswer]: TypedAnswer[K] } = { rows, types, position, timestamp };
  if (cursor !== null) answer.cursor = cursor;
  if (plan !== null) answer.plan = plan as Plan;
  return ok(ok(answer));
}
