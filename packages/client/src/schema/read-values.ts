import type { ColumnType, Value } from '@kimberlite/language';
import { columnRules, isCanonicalDecimal } from '@kimberlite/language/values';
import { toDate } from '../calls/dates.ts';

// Gives a value the type of its definition, which may be older or newer than its column. A conversion is exact if
// converting back gives the stored value.

/** Takes a value other than null. Returns undefined if the type cannot hold it exactly. */
export type ReadValue = (value: Value) => unknown;

const isNumeric = (value: unknown): value is number | bigint => typeof value === 'number' || typeof value === 'bigint';

const readInt: ReadValue = (value) => columnRules.int.toCell(value);

const readBigint: ReadValue = (value) => {
  const int = readInt(value);
  return typeof int === 'number' ? BigInt(int) : int;
};

const readFloat: ReadValue = (value) => {
  if (typeof value === 'number') return value;
  if (typeof value === 'bigint') return BigInt(Number(value)) === value ? Number(value) : undefined;
  return typeof value === 'string' && columnRules.decimal.toCell(Number(value)) === value ? Number(value) : undefined;
};

const readers: Readonly<Record<string, ReadValue>> = {
  int: readInt,
  float: readFloat,
  // Accept canonical text of any length, because a sum may have more digits than a column allows.
  decimal: (value) =>
    typeof value !== 'string' ? columnRules.decimal.toCell(value) : isCanonicalDecimal(value) ? value : undefined,
  text: (value) => (typeof value === 'string' ? value : isNumeric(value) ? String(value) : undefined),
  uuid: (value) => (columnRules.uuid.toCell(value) === value ? value : undefined),
  bool: (value) => (typeof value === 'boolean' ? value : undefined),
  bytes: (value) => (value instanceof Uint8Array ? value : undefined),
  timestamp: (value) => (isNumeric(value) ? toDate(value) : undefined),
  json: (value) => (typeof value === 'bigint' || value instanceof Uint8Array ? undefined : value),
  rounded: (value) => (Number.isNaN(Number(value)) ? undefined : Number(value)),
} satisfies Record<ColumnType | 'rounded', ReadValue>;

/**
 * Returns the conversion to a defined type. Besides the column types, it takes `rounded`: the type of a sum or mean
 * that is a float, which need not convert exactly.
 */
export const readerOf = (type: string, isBigint: boolean): ReadValue | undefined =>
  type === 'int' && isBigint ? readBigint : readers[type];

/** Whether a value that this type cannot hold still has the JavaScript type that the definition promises. */
export const looksLike = (type: string, isBigint: boolean, value: unknown): boolean =>
  type === 'int'
    ? !isBigint && typeof value === 'number'
    : (type === 'uuid' || type === 'decimal') && typeof value === 'string';
