import type { ColumnType } from '@kimberlite/kernel';
import type { ColumnTypes } from '@kimberlite/tooling';
import { protectText } from '../files/csv-text.ts';
import { stringifyExact } from '../files/json-numbers.ts';
import { isTotalsLabel } from '../files/totals.ts';
import { plainNumber } from '../values/numbers.ts';
import { timestampText } from '../values/timestamps.ts';

type Row = Readonly<Record<string, unknown>>;

/** Makes Excel read a CSV file as UTF-8. */
export const byteOrderMark = '\ufeff';

/** Without quotes, an import would split or trim this text, or take it for null, a number or a truth value. */
const needsQuotes = (text: string): boolean =>
  /[",;|\t\r\n]|^\s|\s$|^(|true|false)$/i.test(text) ||
  plainNumber(text, '.') !== null ||
  plainNumber(text, ',') !== null ||
  isTotalsLabel(text);

function textCell(text: string): string {
  const safe = protectText(text);
  return needsQuotes(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

function cell(value: unknown, type: ColumnType | undefined): string {
  if (value === null || value === undefined) return '';
  if (type === 'json' || typeof value === 'object') return textCell(stringifyExact(value));
  if (type === 'timestamp') return protectText(timestampText(value as number | string));
  // A decimal is a number to a spreadsheet, so its sign needs no protection.
  if (type === 'decimal' && /^-?[\d.]+$/.test(String(value))) return String(value);
  if (typeof value === 'string' && type !== 'int') return textCell(value);
  const text = String(value);
  // The point keeps the column a float when the file is imported with --create.
  return type === 'float' && /^-?\d+$/.test(text) ? `${text}.0` : text;
}

export const csvHeader = (names: readonly string[]): string => `${names.map(protectText).join(',')}\n`;

/** Writes rows in their JSON form as CSV. Null is an empty value, and empty text is `""`. */
export const csvRows = (rows: readonly Row[], names: readonly string[], types: ColumnTypes): string =>
  rows.map((row) => `${names.map((name) => cell(row[name], types.get(name))).join(',')}\n`).join('');
