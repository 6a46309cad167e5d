import { CliFailure, counted } from '@kimberlite/tooling';
import { type Field, quoted } from '../files/field.ts';
import type { Problem } from '../values/problem.ts';

/** A value and the line on which its row starts. */
export interface Sample {
  readonly line: number;
  readonly field: Field;
}

/** Why a new column cannot have a type that all its values fit. */
export interface Doubt {
  readonly reason: string;
  /** A flag, such as --null, with which the user can resolve the doubt. --types always can, so it is not named here. */
  readonly flag?: string;
}

/** Names a value and its line in a note. */
export const cite = ({ line, field }: Sample): string => `${quoted(field)} on line ${line}`;

/** Counts values for a note, and keeps the first as an example. */
export class Tally {
  first: Sample | null = null;
  private count = 0;

  add(field: Field, line: number): void {
    this.first ??= { line, field };
    this.count += 1;
  }

  /** As in `2 values to microseconds, such as "…" on line 7`. */
  describe(noun: string, how: string): string {
    return `${counted(this.count, noun)} ${how}${this.first === null ? '' : `, such as ${cite(this.first)}`}`;
  }
}

/** Names the line, the column, the value and the fix. */
export function valueFailure(column: string, { line, field }: Sample, { what, fix, needsFlag }: Problem): CliFailure {
  const value = field === null || field === undefined ? 'the value' : quoted(field);
  const message = `Line ${line}, column ${quoted(column)}: ${value} ${what}.`;
  return new CliFailure({ code: needsFlag ? 'AmbiguousValue' : 'InvalidValue', message, line, column }, fix);
}
