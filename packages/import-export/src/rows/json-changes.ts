import { type Field, Numeral, trimmedText } from '../files/field.ts';
import { isInexact, isLongInteger, unstorableIn, unstorableInText } from '../files/json-numbers.ts';
import { Tally } from './value-failure.ts';

/** Counts the numbers that a json column cannot store as they are written. */
export class JsonChanges {
  private readonly integers = new Tally();
  private readonly decimals = new Tally();
  private readonly zeros = new Tally();

  observe(field: Field, line: number, isCsv: boolean): void {
    for (const token of isCsv ? unstorableInText(trimmedText(field) ?? '') : unstorableIn(field)) {
      const tally = isLongInteger(token) ? this.integers : isInexact(token) ? this.decimals : this.zeros;
      tally.add(new Numeral(token), line);
    }
  }

  notes(rounds: boolean): readonly string[] {
    const { integers, decimals, zeros } = this;
    const decimalNote = rounds
      ? `rounds ${decimals.describe('number', 'to the precision of a float')}`
      : `stores ${decimals.describe('long number', 'in string form')}; naming the column in --types rounds them instead`;
    return [
      ...(integers.first === null ? [] : [`stores ${integers.describe('long integer', 'in string form')}`]),
      ...(decimals.first === null ? [] : [decimalNote]),
      ...(zeros.first === null ? [] : [`stores ${zeros.describe('negative zero', 'as 0')}`]),
    ];
  }
}
