import type { ColumnType, Value } from '@kimberlite/kernel';
import { fitsDouble } from '@kimberlite/wire';
import { Bare, type Field, Numeral, trimmedText } from '../files/field.ts';
import { fitsFloat, isNegativeZero, looksLikeCode, wholeNumberOf } from '../values/numbers.ts';
import { Problem } from '../values/problem.ts';
import { decimalOf, numberText, type Reading, readValue, scalarText, type ValueFlags } from '../values/read-value.ts';
import { isBareMidnight, isRoundedTime, mayBeOtherThanDate, readDate } from '../values/timestamps.ts';
import { Collisions } from './collisions.ts';
import { namesAmount, namesVersion } from './column-names.ts';
import { JsonChanges } from './json-changes.ts';
import type { FileNotation } from './notation.ts';
import { NumberForms } from './number-forms.ts';
import { cite, type Doubt, type Sample, Tally } from './value-failure.ts';

/**
 * A candidate type for a column is dropped after this many values that do not fit it. That is enough to tell a stray
 * word among numbers from a text column.
 */
const mismatchesMax = 20;

const otherType = new Problem('has another type', '');

function placesOf(number: string): number {
  if (number.includes('e') || number.includes('E')) return Infinity;
  const point = number.indexOf('.');
  return point === -1 ? 0 : number.length - point - 1;
}

export type Objection = Sample & { readonly problem: Problem };

/** One way to read a column, and how well the values so far fit it. Numbers are tried as floats. */
export class Candidate {
  readonly reading: Reading;
  accepted = 0;
  mismatches = 0;
  /**
   * `mismatch` is the first value that does not fit. `unsettled` is the first that would fit with a further flag, such
   * as --timezone.
   */
  mismatch: Objection | null = null;
  unsettled: Objection | null = null;
  /** The first number that an int column cannot hold. */
  fraction: Sample | null = null;
  /** The first number that a decimal column cannot hold. */
  beyondDecimal: Sample | null = null;
  /** Whether a number is written like a float, as `12.0` is. */
  hasFloatForm = false;
  readonly numberForms: NumberForms;
  /** The values with more digits than a float or a timestamp holds. */
  private readonly rounded = new Tally();
  /** The first number that is a float printed with more digits than it needs, such as `0.10000000000000001`. */
  private longFloat: Sample | null = null;
  private readonly jsonChanges = new JsonChanges();
  private readonly truthSpellings = new Collisions();
  private hasPoint = false;
  /** The most digits after a decimal mark. Infinite once a number has an exponent. */
  private placesMax = 0;
  private negativeZero: Sample | null = null;
  /** The first midnight without a zone, which is read as a date, and the first date such as `2024.01.31`. */
  private midnight: Sample | null = null;
  private dotted: Sample | null = null;
  /**
   * The first date such as `01.02.2024`, which is assumed to start with the day. `provesDayFirst` is set if a date such
   * as `24.12.2024` confirms that order.
   */
  private dayFirst: Sample | null = null;
  private provesDayFirst = false;
  private readonly isGuess: boolean;
  private readonly flags: ValueFlags;

  /** `isGuess` is true if the column has no type yet. A value must then be unmistakably of this type. */
  constructor(reading: Reading, isGuess: boolean, flags: ValueFlags) {
    this.reading = reading;
    this.isGuess = isGuess;
    this.flags = flags;
    this.numberForms = new NumberForms(reading.decimal);
  }

  /** Returns the value, or undefined if it has none under this reading. */
  try(field: Field, line: number): Value | undefined {
    if (this.mismatches >= mismatchesMax) return undefined;
    const value = this.isGuess ? this.guess(field) : readValue(field, this.reading, this.flags);
    if (value instanceof Problem && !value.needsFlag) {
      this.mismatch ??= { line, field, problem: value };
      this.mismatches += 1;
      return undefined;
    }
    this.accepted += 1;
    this.note(field, line);
    if (!(value instanceof Problem)) return value;
    this.unsettled ??= { line, field, problem: value };
    return undefined;
  }

  private guess(field: Field): Value | Problem {
    const { reading, flags } = this;
    const text = trimmedText(field);
    if (reading.type === 'timestamp') {
      const value = text === null ? otherType : readDate(text, reading.dateOrder, flags);
      return flags.dateOrder === undefined && mayBeOtherThanDate(text ?? '') ? otherType : value;
    }
    const isBare = field instanceof Bare;
    if (reading.type === 'bool' && typeof field !== 'boolean' && !(isBare && /^(true|false)$/i.test(field.text))) {
      return otherType;
    }
    if (reading.type === 'float' && (isBare ? looksLikeCode(field.text) : text !== null)) return otherType;
    if (reading.type === 'json' && reading.isCsv && !/^[[{]/.test(text ?? '')) return otherType;
    return readValue(field, reading, flags);
  }

  private note(field: Field, line: number): void {
    const { type, isCsv } = this.reading;
    if (type === 'float') this.noteNumber(field, line);
    else if (type === 'timestamp') this.noteTime(field, line);
    else if (type === 'json') this.jsonChanges.observe(field, line, isCsv);
    else if (type === 'bool' && field instanceof Bare && this.isGuess) {
      const truth = field.text.toLowerCase();
      this.truthSpellings.observe(truth, truth, field.text, field, line);
    }
  }

  private noteNumber(field: Field, line: number): void {
    const text = numberText(field, this.reading.decimal) ?? '';
    if (this.fraction === null && wholeNumberOf(text) === null) this.fraction = { line, field };
    if (text.includes('.') || text.includes('e') || text.includes('E')) this.hasFloatForm = true;
    if (!fitsFloat(text)) {
      if (fitsDouble(text)) this.longFloat ??= { line, field };
      else this.rounded.add(field, line);
    }
    const mayBeLong = text.length > 15 || text.includes('e') || text.includes('E');
    if (mayBeLong && this.beyondDecimal === null && decimalOf(text) === null) this.beyondDecimal = { line, field };
    this.hasPoint ||= text.includes('.');
    const spelled = field instanceof Numeral ? field.text : text;
    this.placesMax = Math.max(this.placesMax, placesOf(spelled));
    if (isNegativeZero(spelled)) this.negativeZero ??= { line, field };
    this.numberForms.observe(spelled, field, line);
  }

  private noteTime(field: Field, line: number): void {
    const text = scalarText(field);
    if (isRoundedTime(text, this.flags)) this.rounded.add(field, line);
    if (this.midnight === null && this.flags.timezone === undefined && isBareMidnight(text))
      this.midnight = { line, field };
    if (/^[\d.]+$/.test(text)) this.dotted ??= { line, field };
    if (this.provesDayFirst || this.flags.dateOrder !== undefined) return;
    const [, day, month] = /^(\d\d?)\.(\d\d?)\./.exec(text) ?? [];
    if (day === undefined || Number(day) === Number(month)) return;
    this.dayFirst ??= { line, field };
    this.provesDayFirst = Number(day) > 12;
  }

  /** Whether the numbers so far make a new column an int. */
  isWhole(): boolean {
    return this.fraction === null && !this.hasFloatForm;
  }

  /**
   * A value which shows that the column should be a decimal: a float would round it, and a decimal can hold all the
   * column's numbers. Null for a column of whole numbers, because those beyond 64 bits are usually identifiers.
   */
  proofOfDecimal(): Sample | null {
    return this.reading.type === 'float' && this.hasPoint && this.beyondDecimal === null && !this.isWhole()
      ? this.rounded.first
      : null;
  }

  /**
   * Whether the numbers look like money, by their header or their two decimal places, and a decimal holds them all.
   * Printed floats such as `0.10000000000000001` do not count, because a decimal would keep their rounding error.
   */
  holdsAmounts(header: string): boolean {
    if (!this.hasPoint || this.beyondDecimal !== null || this.longFloat !== null) return false;
    return this.placesMax === 2 || namesAmount(header);
  }

  /**
   * Why a new column must not have this type although all its values fit, or null. `isExact` stores numbers as
   * decimals.
   */
  doubt(header: string, file: FileNotation, isExact: boolean): Doubt | null {
    const { reading, flags, dotted } = this;
    const rounded = isExact || (reading.type === 'float' && this.isWhole()) ? null : this.rounded.first;
    if (rounded !== null) return { reason: `a ${reading.type} would round ${cite(rounded)}` };
    if (dotted !== null && namesVersion(header) && flags.dateOrder === undefined)
      return { reason: `${cite(dotted)} may be a version` };
    const pair = this.truthSpellings.pair();
    if (pair !== null) return { reason: `${cite(pair[0])} and ${cite(pair[1])} would become equal` };
    return reading.type === 'float' ? this.numberForms.doubt(header, file, flags.decimal !== undefined) : null;
  }

  /**
   * Notes for the user on how a column of `type` would change the values, for example by rounding. An int or decimal
   * column keeps every digit.
   */
  notes(header: string, type: ColumnType): readonly string[] {
    const { rounded, midnight, negativeZero, longFloat, dayFirst, reading, flags } = this;
    const limit = type === 'float' ? 'the precision of a float' : 'the precision of a timestamp';
    const notes = [...this.jsonChanges.notes(reading.isTypeGiven, this.isGuess)];
    if (type !== 'int' && type !== 'decimal' && rounded.first !== null)
      notes.push(`rounds ${rounded.describe('value', `to ${limit}`)}`);
    if (negativeZero !== null)
      notes.push(`stores ${cite(negativeZero)} as 0${this.isGuess ? '; --types can keep it as text' : ''}`);
    if (longFloat !== null && this.isGuess && type === 'float') {
      const value = Number(numberText(longFloat.field, reading.decimal));
      notes.push(
        `reads ${cite(longFloat)} as the float ${value}; --types can make it decimal, which keeps every digit`,
      );
    }
    if (dayFirst !== null && !this.provesDayFirst)
      notes.push(`reads ${cite(dayFirst)} with the day first; --date-order can change that`);
    if (midnight !== null)
      notes.push(`reads ${cite(midnight)} as a date, which is midnight UTC; --timezone can change that`);
    if (this.isGuess) notes.push(...this.numberForms.notes(header, flags.decimal !== undefined));
    return notes;
  }
}
