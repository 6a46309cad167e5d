import { type Aggregates, isRecord, type Row } from '@kimberlite/kernel';
import { type Conversion, convertInput, mapRecord, mapWhere, omitted } from '../calls/convert-input.ts';
import { toDate, toMicros } from '../calls/dates.ts';
import type { Internals } from '../calls/internals.ts';
import type { RowMapping } from '../calls/row-mapping.ts';
import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';
import { checkDefinition, type TableDefinition } from './define-table.ts';

/** A number is refused because `Date.now()` would be stored as a time in 1970. */
function timestampOf(value: unknown, column: string, restUs?: number): unknown {
  if (value instanceof Date) return toMicros(value, column, restUs);
  if (typeof value !== 'number' && typeof value !== 'bigint') return value;
  throw new KimberliteError(invalidOption(`${column}: is a timestamp and got the number ${value}; pass a Date`));
}

const lastUs = 999;

/**
 * A Date stands for its whole millisecond, so that a condition agrees with comparing the Dates of the rows. Equality
 * becomes a range, which is added to `extra`.
 */
function timeCondition(column: string, given: unknown, extra: unknown[]): unknown {
  const during = (operand: unknown): object => ({
    [column]:
      operand instanceof Date
        ? { gte: toMicros(operand, column, 0), lte: toMicros(operand, column, lastUs) }
        : { eq: timestampOf(operand, column) },
  });
  const kept: Record<string, unknown> = {};
  const entries = Object.entries(isRecord(given) ? given : { eq: given });
  for (const [operator, operand] of entries) {
    if (operator === 'in' && Array.isArray(operand) && operand.length > 0) extra.push({ or: operand.map(during) });
    else if (operator === 'ne' && operand instanceof Date) extra.push({ not: during(operand) });
    else if (operator === 'eq' && operand instanceof Date) extra.push(during(operand));
    else kept[operator] = timestampOf(operand, column, operator === 'gt' || operator === 'lte' ? lastUs : 0);
  }
  return entries.length > 0 && Object.keys(kept).length === 0 ? omitted : kept;
}

function conversionOf(types: ReadonlyMap<string, string>, isSql: boolean): Conversion {
  const level = (where: unknown): unknown => {
    const extra: unknown[] = [];
    const own = mapRecord(where, (condition, column) =>
      types.get(column) === 'timestamp' ? timeCondition(column, condition, extra) : condition,
    );
    if (extra.length === 0 || !isRecord(own)) return own;
    return { ...own, and: 'and' in own ? [{ and: own['and'] }, ...extra] : extra };
  };
  return {
    value: (value, column) => (types.get(column) === 'timestamp' ? timestampOf(value, column) : value),
    where: (where) => mapWhere(where, level),
    isSql,
    omitsUndefined: true,
  };
}

function typesOfResult(types: ReadonlyMap<string, string>, aggregates: Aggregates): ReadonlyMap<string, string> {
  const result = new Map(types);
  for (const [name, aggregate] of Object.entries(aggregates)) {
    const [kind, column = ''] = Object.entries(aggregate === 'count' ? { count: '' } : aggregate)[0] ?? [];
    result.set(name, kind === 'avg' ? 'float' : kind?.startsWith('count') ? 'int' : (types.get(column) ?? ''));
  }
  return result;
}

/** Returns the mapping of a typed table, for a client with these settings. */
export function schemaMapping(
  definition: TableDefinition,
  { ints, nulls }: Partial<Pick<Internals, 'ints' | 'nulls'>> = {},
): RowMapping {
  const { columns, primaryKey } = checkDefinition(definition, 'table');
  const types = new Map([['$expiresAt', 'timestamp']]);
  let generatedKey: readonly string[] | undefined;
  for (const [name, column] of Object.entries(columns)) {
    types.set(name, String(typeof column === 'string' ? column : column.type).replace('?', ''));
    if (typeof column !== 'string' && column.generated === 'id') generatedKey = primaryKey;
  }
  // A client with SQL's null rules applies them itself.
  const conversion = conversionOf(types, nulls !== 'sql');
  const outputOf = (resultTypes: ReadonlyMap<string, string>): ((row: Row) => Row) => {
    const convert = (value: unknown, type: string): unknown =>
      typeof value !== 'number' && typeof value !== 'bigint' ? value : type === 'int' ? BigInt(value) : toDate(value);
    const converted = [...resultTypes].filter(
      ([, type]) => type === 'timestamp' || (type === 'int' && ints === 'bigint'),
    );
    return (row) => {
      let copy: Record<string, unknown> | undefined;
      for (const [name, type] of converted) {
        const value = convert(row[name], type);
        if (value !== row[name]) (copy ??= { ...row })[name] = value;
      }
      return (copy ?? row) as Row;
    };
  };
  const outputOfRows = outputOf(types);
  return {
    generatedKey,
    input(input) {
      const { key, expiresAt } = input as { readonly key?: unknown; readonly expiresAt?: unknown };
      const missing = isRecord(key) ? primaryKey.find((column) => key[column] === undefined) : undefined;
      if (missing !== undefined) {
        throw new KimberliteError(invalidOption(`key: has no value for ${missing}; give ${primaryKey.join(', ')}`));
      }
      timestampOf(expiresAt, 'expiresAt');
      return convertInput(input, conversion);
    },
    output: (aggregates) => (aggregates === undefined ? outputOfRows : outputOf(typesOfResult(types, aggregates))),
  };
}
