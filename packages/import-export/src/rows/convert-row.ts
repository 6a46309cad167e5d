import type { JsonValue } from '@kimberlite/kernel';
import { unwrapped } from '../files/extended-json.ts';
import { type FileRecord, quoted } from '../files/field.ts';
import { Problem } from '../values/problem.ts';
import { isMissing, isNullIn, type Reading, readValue, type ValueFlags } from '../values/read-value.ts';
import { valueFailure } from './value-failure.ts';

/** A row in the JSON form that commands accept and `ask` returns. */
export type JsonRow = Record<string, JsonValue>;

/** How one column of a file becomes a column of the table. */
export interface ColumnPlan {
  readonly header: string;
  readonly place: number;
  readonly name: string;
  readonly reading: Reading;
  readonly nullable: boolean;
  readonly hasDefault: boolean;
  readonly isKey: boolean;
  /** The allowed values, if the column lists them. */
  readonly values?: ReadonlySet<unknown>;
}

const required = new Problem('is missing, and the column cannot be null', 'Fill it in, or remove the row.');
const requiredInKey = new Problem('is missing, and the column is part of the primary key', required.fix);

/** The most allowed values of a column that an error message lists. */
const shownValuesMax = 20;

function notAllowed(values: ReadonlySet<unknown>): Problem {
  const shown = [...values].slice(0, shownValuesMax).map((value) => quoted(String(value)));
  const list = shown.join(', ') + (values.size > shown.length ? ', …' : '');
  return new Problem('is not an allowed value', `Use one of: ${list}.`);
}

/**
 * The value to store for an empty field. Undefined omits the column, so that its default applies. Throws if the column
 * needs a value.
 */
function emptyValue(column: ColumnPlan, { line, fields }: FileRecord): JsonValue | undefined {
  const field = fields[column.place];
  if (column.nullable) return field === undefined ? undefined : null;
  if (column.hasDefault) return undefined;
  // In a required text column, read an empty CSV value as empty text, because a spreadsheet saves empty text and no
  // text alike.
  if (column.reading.type === 'text' && column.reading.isCsv && !column.isKey) return '';
  throw valueFailure(column.header || column.name, { line, field: null }, column.isKey ? requiredInKey : required);
}

/** Converts the given columns of a record. */
export function convertRow(record: FileRecord, columns: readonly ColumnPlan[], flags: ValueFlags): JsonRow {
  const row: JsonRow = {};
  for (const column of columns) {
    const { name, reading } = column;
    const written = record.fields[column.place];
    const field = reading.type === 'json' ? written : unwrapped(written);
    const isEmpty = isMissing(field, flags) || isNullIn(reading.type, field);
    const value = isEmpty ? emptyValue(column, record) : readValue(field, reading, flags);
    if (value instanceof Problem) throw valueFailure(column.header || name, { line: record.line, field }, value);
    if (column.values !== undefined && typeof value === 'string' && !column.values.has(value))
      throw valueFailure(column.header || name, { line: record.line, field }, notAllowed(column.values));
    if (value !== undefined) row[name] = typeof value === 'bigint' ? String(value) : (value as JsonValue);
  }
  return row;
}
