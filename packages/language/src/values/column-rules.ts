import { canonicalJson, isJsonValue } from './canonical-json.ts';
import { decimalDigitsMax, isDecimalNotation, parseDecimal } from './decimal.ts';
import { isInt64, normalInt, parseBase64, parseInt64, parseIsoTimestamp, parseUuid } from './text-forms.ts';
import type { Cell, ColumnType, Value } from './value.ts';

// The rules of each column type. The SDK loads this file too. Json alone has rules elsewhere: it has no order, it has
// paths, and its cell is parsed for display. For every other type, the cell is the value that clients receive.

export interface ColumnRules {
  /** The first protocol version in which a column may have the type. */
  readonly since: number;
  /** The form of its cells, which decides their packing and their order. A decimal is packed as text. */
  readonly cell: 'integer' | 'float' | 'decimal' | 'text' | 'bool' | 'bytes';
  /**
   * Whether every value of that form is already a canonical cell, so that a packed value can be stored without
   * `toCell`.
   */
  readonly isVerbatim: boolean;
  /**
   * The canonical cell of a non-null value, or undefined if the type does not accept it. It must accept its own cells.
   */
  readonly toCell: (value: Value) => Cell | undefined;
  /** What `add` takes: a value of the type, or integer microseconds. Null rejects `add`. It needs a numeric cell. */
  readonly addend: 'amount' | 'duration' | null;
  /** Whether `sum` and `avg` apply. They need a numeric cell. */
  readonly isSummable: boolean;
  /** Whether `prefix` and `contains` apply. They need a text or bytes cell. */
  readonly hasSubstrings: boolean;
  /** The `expected` field of a TypeMismatch. */
  readonly takes: string;
  /** Why `toCell` refused a value, and the fix. `kind` comes from `kindOf`, and `text` from `scalarText`. */
  readonly explain: (kind: string, text: string) => string;
}

function toInt(value: Value): number | bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? value + 0 : undefined;
  if (typeof value === 'bigint') return isInt64(value) ? normalInt(value) : undefined;
  return typeof value === 'string' ? parseInt64(value) : undefined;
}

const beyondInt64 = 'is outside the 64-bit range; use an integer from -2^63 to 2^63-1';

function integerProblem(value: number, fix: string): string {
  if (!Number.isInteger(value)) return `is not an integer; ${fix}`;
  if (Math.abs(value) > 2 ** 63) return beyondInt64;
  return 'is beyond ±(2^53-1), where numbers lose precision; pass it as a decimal string';
}

function isoProblem(text: string): string {
  const isValid = (changed: string): boolean => parseIsoTimestamp(changed) !== undefined;
  if (isValid(`${text}Z`)) return 'has no time zone; add "Z" for UTC or an offset such as "+02:00"';
  if (isValid(text.replace(/(\.\d{6})\d+/, '$1'))) return 'has more than 6 fractional digits; round it to microseconds';
  // Replacing every digit with 1 makes each field valid, as in 1111-11-11T11:11:11, so this checks the format alone.
  if (isValid(text.replace(/\d/g, '1'))) return 'has a field out of range; check the month, day, time and offset';
  return 'is not in a supported time format; use ISO 8601 such as "2026-11-23T07:05:09Z" or "2026-11-23"';
}

/**
 * The rules of each column type. Add new types at the end: their order is part of the wire format, and of a rejection
 * message that protocol version 1 hashes.
 */
export const columnRules: Readonly<Record<ColumnType, ColumnRules>> = {
  int: {
    since: 1,
    cell: 'integer',
    isVerbatim: true,
    toCell: toInt,
    addend: 'amount',
    isSummable: true,
    hasSubstrings: false,
    takes: 'a 64-bit integer (as a decimal string beyond ±(2^53-1))',
    explain(kind, text) {
      if (kind === 'number') return integerProblem(Number(text), 'round it, or use a float column');
      if (kind !== 'string') return 'is not an integer; pass a number or a decimal string';
      return /^-?[1-9]\d{18,}(\.{3})?$/.test(text)
        ? beyondInt64
        : 'is not a decimal integer; use only digits and an optional "-", without leading zeros';
    },
  },
  float: {
    since: 1,
    cell: 'float',
    isVerbatim: true,
    toCell: (value) => (typeof value === 'number' && Number.isFinite(value) ? value + 0 : undefined),
    addend: 'amount',
    isSummable: true,
    hasSubstrings: false,
    takes: 'a finite number',
    explain(kind) {
      if (kind === 'bigint') return 'is a bigint; convert it to a number';
      return kind === 'string' ? 'is a string; pass a number without quotes' : 'is not a number; pass a finite number';
    },
  },
  text: {
    since: 1,
    cell: 'text',
    isVerbatim: true,
    toCell: (value) => (typeof value === 'string' ? value : undefined),
    addend: null,
    isSummable: false,
    hasSubstrings: true,
    takes: 'text',
    explain: () => 'is not a string; convert it to one',
  },
  bool: {
    since: 1,
    cell: 'bool',
    isVerbatim: true,
    toCell: (value) => (typeof value === 'boolean' ? value : undefined),
    addend: null,
    isSummable: false,
    hasSubstrings: false,
    takes: 'true or false',
    explain: () => 'is not a boolean; pass true or false without quotes',
  },
  bytes: {
    since: 1,
    cell: 'bytes',
    isVerbatim: true,
    toCell: (value) =>
      value instanceof Uint8Array ? value : typeof value === 'string' ? parseBase64(value) : undefined,
    addend: null,
    isSummable: false,
    hasSubstrings: true,
    takes: 'bytes (base64 in JSON)',
    explain: (kind) =>
      kind === 'string'
        ? 'is not valid base64; use the standard alphabet with "=" padding'
        : 'is not binary data; pass a Uint8Array or a base64 string',
  },
  timestamp: {
    since: 1,
    cell: 'integer',
    isVerbatim: true,
    toCell: (value) => (typeof value === 'string' ? (parseIsoTimestamp(value) ?? parseInt64(value)) : toInt(value)),
    addend: 'duration',
    isSummable: false,
    hasSubstrings: false,
    takes: 'microseconds since 1970 as an integer, or ISO 8601 text such as 2026-11-23T07:05:09Z',
    explain(kind, text) {
      if (kind === 'number') return integerProblem(Number(text), 'pass whole microseconds since 1970');
      return kind === 'string' ? isoProblem(text) : 'is not a time; pass microseconds since 1970 or an ISO 8601 string';
    },
  },
  json: {
    since: 1,
    cell: 'text',
    isVerbatim: false,
    toCell: (value) => (isJsonValue(value) ? canonicalJson(value) : undefined),
    addend: null,
    isSummable: false,
    hasSubstrings: false,
    takes: 'a JSON value at most 32 levels deep',
    explain: (kind) => `${kind === 'bigint' ? 'is a bigint, which ' : ''}has no JSON form; convert it to a string`,
  },
  decimal: {
    since: 3,
    cell: 'decimal',
    isVerbatim: false,
    toCell: (value) =>
      typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint'
        ? parseDecimal(String(value))
        : undefined,
    addend: 'amount',
    isSummable: true,
    hasSubstrings: false,
    takes: `a decimal number of up to ${decimalDigitsMax} digits, such as "19.90"`,
    explain: (_kind, text) =>
      isDecimalNotation(text.replace(/\.{3}$/, ''))
        ? `has more than ${decimalDigitsMax} digits; round it, or use a float column`
        : 'is not a decimal number; pass a string such as "-1234.50", without spaces or separators',
  },
  uuid: {
    since: 3,
    cell: 'text',
    isVerbatim: false,
    toCell: (value) => (typeof value === 'string' ? parseUuid(value) : undefined),
    addend: null,
    isSummable: false,
    hasSubstrings: false,
    takes: 'a UUID such as 0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17',
    explain: () => 'is not a UUID; pass a string of 32 hexadecimal digits in groups of 8-4-4-4-12',
  },
};
