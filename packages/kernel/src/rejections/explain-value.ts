import { unreachable } from '@kimberlite/base';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import type { ColumnType } from '../values/value.ts';
import { clip } from './shown-values.ts';

// Explains why a value does not convert to a column type. `kind` comes from `kindOf`, and `text` from `scalarText`.

const kindNames: Readonly<Record<string, string>> = { record: 'an object', list: 'a list', bytes: 'a byte array' };

export function showValue(kind: string, text: string | null): string {
  if (text === null) return kindNames[kind] ?? kind;
  return kind === 'string' ? JSON.stringify(text) : text;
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
  // 1111-11-11T11:11:11 exists, so this checks the format alone.
  if (isValid(text.replace(/\d/g, '1'))) return 'has a field out of range; check the month, day, time and offset';
  return 'is not in a supported time format; use ISO 8601 such as "2026-11-23T07:05:09Z" or "2026-11-23"';
}

function conversionProblem(type: ColumnType, kind: string, text: string): string {
  switch (type) {
    case 'int':
      if (kind === 'number') return integerProblem(Number(text), 'round it, or use a float column');
      if (kind !== 'string') return 'is not an integer; pass a number or a decimal string';
      return /^-?[1-9]\d{18,}(\.{3})?$/.test(text)
        ? beyondInt64
        : 'is not a decimal integer; use only digits and an optional "-", without leading zeros';
    case 'timestamp':
      if (kind === 'number') return integerProblem(Number(text), 'pass whole microseconds since 1970');
      return kind === 'string' ? isoProblem(text) : 'is not a time; pass microseconds since 1970 or an ISO 8601 string';
    case 'float':
      if (kind === 'bigint') return 'is a bigint; convert it to a number';
      return kind === 'string' ? 'is a string; pass a number without quotes' : 'is not a number; pass a finite number';
    case 'text':
      return 'is not a string; convert it to one';
    case 'bool':
      return 'is not a boolean; pass true or false without quotes';
    case 'bytes':
      return kind === 'string'
        ? 'is not valid base64; use the standard alphabet with "=" padding'
        : 'is not binary data; pass a Uint8Array or a base64 string';
    case 'json':
      return `${kind === 'bigint' ? 'is a bigint, which ' : ''}has no JSON form; convert it to a string`;
    default:
      return unreachable(type);
  }
}

/** The value, its problem and the fix, for a value that `toCell` refused. */
export const explainMismatch = (type: ColumnType, kind: string, text: string | null): string =>
  `${showValue(kind, text)} ${conversionProblem(type, kind, text ?? '')}`;

/** The same for a string refused as `at` or `expiresAt`. Undefined for other values. */
export function timeProblem(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined;
  if (parseIsoTimestamp(value) === undefined) return explainMismatch('timestamp', 'string', clip(value));
  return `"${value}" is out of range; use a time from 1970-01-01 to 2255-06-05`;
}
