import { CliFailure } from '../failure.ts';
import { type Field, quoted } from '../files/field.ts';
import type { Problem } from '../values/problem.ts';

/** A value and the line on which its row starts. */
export interface Sample {
  readonly line: number;
  readonly field: Field;
}

/** Names the line, the column, the value and the fix. */
export function valueFailure(column: string, { line, field }: Sample, { what, fix, needsFlag }: Problem): CliFailure {
  const value = field === null || field === undefined ? 'the value' : quoted(field);
  const message = `Line ${line}, column ${quoted(column)}: ${value} ${what}.`;
  return new CliFailure({ code: needsFlag ? 'AmbiguousValue' : 'InvalidValue', message, line, column }, fix);
}
