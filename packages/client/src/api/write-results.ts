import type { ColumnType, Row } from '@kimberlite/language';
import { internals } from '../calls/internals.ts';
import type { OnLoose } from '../calls/loose-values.ts';
import { withBigints } from '../calls/read-results.ts';
import { returnedShape } from '../calls/row-mapping.ts';
import type { CallOptions } from '../driver/call-options.ts';
import { type CallFailure, KimberliteError } from '../session/failure.ts';
import type { Target } from './target.ts';

// Converts the rows that a write returns, as the rows of a query are converted.

export type Convert = (row: Row) => Row;

interface Returned {
  readonly row?: Row;
  readonly rows?: readonly Row[];
  readonly erased?: true;
}

/** Whether {@link convertResult} has work to do. */
export function hasRows(result: object | null): boolean {
  if (result === null) return false;
  const { row, rows, erased } = result as Returned;
  return row !== undefined || rows !== undefined || erased !== undefined;
}

const committed = (error: Pick<CallFailure, 'code' | 'message' | 'details'>, result: unknown): KimberliteError =>
  new KimberliteError({
    code: error.code,
    message: `the write took effect, but its rows cannot be returned: ${error.message}`,
    retryable: false,
    outcome: 'unknown',
    details: { ...error.details, result },
  });

/**
 * The conversion of an untyped table's returned rows, for a client that wants bigints. A write's result names no column
 * types, so they are read from `$tables`.
 */
async function conversionOf({ database, tenantId, name }: Target, options: CallOptions): Promise<Convert> {
  if (internals.get(database)?.ints !== 'bigint') return (row) => row;
  const query = { tenantId, table: '$tables', where: { table: name }, select: ['columns'] };
  const [found] = (await database.query(query, options)).rows;
  const columns = (found?.['columns'] ?? []) as readonly { readonly name: string; readonly type: string }[];
  const types = Object.fromEntries(columns.map(({ name, type }) => [name, type.replace('?', '') as ColumnType]));
  return (row) => withBigints(row, types);
}

/**
 * Returns a command's result with its `row` or `rows` converted.
 * @param known The conversions of untyped tables by name, shared by the commands of one transaction.
 */
export async function convertResult<T>(
  target: Target,
  command: object | undefined,
  result: T,
  { signal, timeoutMs }: CallOptions = {},
  known = new Map<unknown, Convert>(),
): Promise<T> {
  const { row, rows, erased } = (result ?? {}) as Returned;
  if (erased) throw committed({ code: 'TenantNotFound', message: 'the tenant has been deleted' }, result);
  if (row === undefined && rows === undefined) return result;
  try {
    const { mapping, name, tenantId } = target;
    const { returning } = command as { readonly returning?: unknown };
    const show = (convert: Convert): T =>
      row === undefined ? { ...result, rows: rows?.map(convert) } : { ...result, row: convert(row) };
    if (mapping !== undefined) {
      const showTyped = (onLoose: OnLoose): T => show(mapping.output(returnedShape(returning), onLoose));
      const shown = mapping.loose.convert(tenantId, showTyped, { signal, timeoutMs });
      return shown instanceof Promise ? await shown : shown;
    }
    const convert = known.get(name) ?? (await conversionOf(target, { signal, timeoutMs }));
    known.set(name, convert);
    return show(convert);
  } catch (error) {
    throw error instanceof KimberliteError ? committed(error, result) : error;
  }
}
