import type { Value } from '@kimberlite/kernel';
import { Bare, type Field, trimmedText } from '../files/field.ts';
import { looksLikeCode, wholeNumberOf } from '../values/numbers.ts';
import { Problem } from '../values/problem.ts';
import { numberText, type Reading, readValue, type ValueFlags } from '../values/read-value.ts';
import { readDate } from '../values/timestamps.ts';
import type { Sample } from './value-failure.ts';

/** Mismatches after which a candidate is no longer tried. Enough to tell a stray word from a text column. */
const mismatchesMax = 20;

const otherType = new Problem('has another type', '');

export type Objection = Sample & { readonly problem: Problem };

/** One way to read a column, and how well the values so far fit it. Numbers are tried as floats. */
export class Candidate {
  readonly reading: Reading;
  accepted = 0;
  mismatches = 0;
  /** The first value that does not fit, and the first that fits once a flag is given. */
  mismatch: Objection | null = null;
  unsettled: Objection | null = null;
  /** The first number that an int column cannot hold. */
  fraction: Sample | null = null;
  /** Whether a number is written like a float, as `12.0` is. */
  hasFloatForm = false;
  /** Whether a float would round one of the integers. */
  hasLongInteger = false;
  private readonly isGuess: boolean;
  private readonly flags: ValueFlags;

  /** `isGuess` is true if the column has no type yet. A value must then be unmistakably of this type. */
  constructor(reading: Reading, isGuess: boolean, flags: ValueFlags) {
    this.reading = reading;
    this.isGuess = isGuess;
    this.flags = flags;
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
    if (this.reading.type === 'float') this.noteNumber(field, line);
    if (!(value instanceof Problem)) return value;
    this.unsettled ??= { line, field, problem: value };
    return undefined;
  }

  private guess(field: Field): Value | Problem {
    const { reading, flags } = this;
    const text = trimmedText(field);
    if (reading.type === 'timestamp') return text === null ? otherType : readDate(text, reading.dateOrder, flags);
    const isBare = field instanceof Bare;
    if (reading.type === 'bool' && typeof field !== 'boolean' && !(isBare && /^(true|false)$/i.test(field.text))) {
      return otherType;
    }
    if (reading.type === 'float' && (isBare ? looksLikeCode(field.text) : text !== null)) return otherType;
    if (reading.type === 'json' && reading.isCsv && !/^[[{]/.test(text ?? '')) return otherType;
    return readValue(field, reading, flags);
  }

  private noteNumber(field: Field, line: number): void {
    const text = numberText(field, this.reading.decimal) ?? '';
    if (this.fraction === null && wholeNumberOf(text) === null) this.fraction = { line, field };
    if (text.includes('.') || text.includes('e') || text.includes('E')) this.hasFloatForm = true;
    else if (text.length > 15 && BigInt(text) !== BigInt(Number(text))) this.hasLongInteger = true;
  }
}
