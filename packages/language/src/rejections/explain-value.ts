import { columnRules } from '../values/column-rules.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import type { ColumnType } from '../values/value.ts';
import { clip } from './shown-values.ts';

// Explains why a value does not convert to a column type. `kind` comes from `kindOf`, and `text` from `scalarText`.

const kindNames: Readonly<Record<string, string>> = { record: 'an object', list: 'a list', bytes: 'a byte array' };

export function showValue(kind: string, text: string | null): string {
  if (text === null) return kindNames[kind] ?? kind;
  return kind === 'string' ? JSON.stringify(text) : text;
}

/** The value, its problem and the fix, for a value that `toCell` refused. */
export const explainMismatch = (type: ColumnType, kind: string, text: string | null): string =>
  `${showValue(kind, text)} ${columnRules[type].explain(kind, text ?? '')}`;

/** Explains why a string was refused as `at` or `expiresAt`. Undefined if the value is not a string. */
export function timeProblem(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined;
  if (parseIsoTimestamp(value) === undefined) return explainMismatch('timestamp', 'string', clip(value));
  return `"${value}" is out of range; use a time from 1970-01-01 to 2255-06-05`;
}
