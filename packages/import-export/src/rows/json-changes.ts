import { type Field, Numeral, trimmedText } from '../files/field.ts';
import { isInexact, isLongInteger, unstorableIn, unstorableInText } from '../files/json-numbers.ts';
import { cite, type Sample, Tally } from './value-failure.ts';

/** Counts the numbers that a json column cannot store as they are written, and finds values that may not be JSON. */
export class JsonChanges {
  private readonly integers = new Tally();
  private readonly decimals = new Tally();
  private readonly zeros = new Tally();
  /** The first `{}` of a CSV column, and whether another value shows that the column holds JSON objects. */
  private braces: Sample | null = null;
  private hasObject = false;

  observe(field: Field, line: number, isCsv: boolean): void {
    const text = isCsv ? trimmedText(field) : null;
    if (text === '{}') this.braces ??= { line, field };
    else this.hasObject ||= text?.startsWith('{') === true;
    for (const token of isCsv ? unstorableInText(text ?? '') : unstorableIn(field)) {
      const tally = isLongInteger(token) ? this.integers : isInexact(token) ? this.decimals : this.zeros;
      tally.add(new Numeral(token), line);
    }
  }

  notes(rounds: boolean, isInferred: boolean): readonly string[] {
    const { integers, decimals, zeros, braces } = this;
    const arrayFix = isInferred ? '--types can keep it as text' : 'to store lists, export the column with to_json';
    const decimalNote = rounds
      ? `rounds ${decimals.describe('number', 'to the precision of a float')}`
      : `stores ${decimals.describe('long number', 'in string form')}; naming the column in --types rounds them instead`;
    return [
      ...(braces === null || this.hasObject
        ? []
        : [`reads ${cite(braces)} as an empty JSON object, although it may be an empty PostgreSQL array; ${arrayFix}`]),
      ...(integers.first === null ? [] : [`stores ${integers.describe('long integer', 'in string form')}`]),
      ...(decimals.first === null ? [] : [decimalNote]),
      ...(zeros.first === null ? [] : [`stores ${zeros.describe('negative zero', 'as 0')}`]),
    ];
  }
}
