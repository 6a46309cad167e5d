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

/**
 * Whether a text value must be quoted, because an import would otherwise split or trim it, or take it for null, a
 * number, a boolean or the label of a totals row.
 */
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
  // Write a decimal unescaped. A spreadsheet reads it as a number, so its leading minus cannot start a formula.
  if (type === 'decimal' && /^-?[\d.]+$/.test(String(value))) return String(value);
  if (typeof value === 'string' && type !== 'int') return textCell(value);
  const text = String(value);
  // Write a whole float as `1.0`, so that `import --create` infers a float column instead of an int.
  return type === 'float' && /^-?\d+$/.test(text) ? `${text}.0` : text;
}

export const csvHeader = (names: readonly string[]): string => `${names.map(protectText).join(',')}\n`;

/** Writes rows in their JSON form as CSV. Null is an empty value, and empty text is `""`. */
export const csvRows = (rows: readonly Row[], names: readonly string[], types: ColumnTypes): string =>
  rows.map((row) => `${names.map((name) => cell(row[name], types.get(name))).join(',')}\n`).join('');
