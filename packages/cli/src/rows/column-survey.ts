import { assert } from '@kimberlite/base';
import type { ColumnType } from '@kimberlite/kernel';
import { isTotalsLabel } from '../files/csv-source.ts';
import { Bare, type Field, quoted, trimmedText } from '../files/field.ts';
import { Problem } from '../values/problem.ts';
import { isMissing, isNullWord, notWhole, type Reading, type ValueFlags } from '../values/read-value.ts';
import { twoDates } from '../values/timestamps.ts';
import { Candidate } from './candidate.ts';
import { numberHint, timeHint } from './type-hints.ts';
import { type Sample, valueFailure } from './value-failure.ts';

/** The candidates of one type: two if a decimal mark or a date order is open. */
class Family {
  readonly type: ColumnType;
  readonly candidates: readonly Candidate[];
  /** The first value that the two candidates read differently. */
  difference: Sample | null = null;

  constructor(type: ColumnType, isGuess: boolean, isCsv: boolean, flags: ValueFlags) {
    const first: Reading = { type, isCsv, decimal: flags.decimal ?? '.', dateOrder: flags.dateOrder ?? 'dmy' };
    const readings = [first];
    if (type === 'float' && flags.decimal === undefined) readings.push({ ...first, decimal: ',' });
    if (type === 'timestamp' && flags.dateOrder === undefined) readings.push({ ...first, dateOrder: 'mdy' });
    this.type = type;
    this.candidates = readings.map((reading) => new Candidate(reading, isGuess, flags));
  }

  observe(field: Field, line: number): void {
    const first = this.candidates[0]?.try(field, line);
    const second = this.candidates[1]?.try(field, line);
    if (second !== undefined && first !== second) this.difference ??= { line, field };
  }

  fitting(): readonly Candidate[] {
    return this.candidates.filter(({ mismatch }) => mismatch === null);
  }
}

/** Types in which words such as `n/a` mean null. */
const hasNullWords = (type: ColumnType): boolean => type === 'float' || type === 'timestamp' || type === 'bool';

const twoNumbers = new Problem(
  'could have a decimal mark or a thousands separator',
  'Name the decimal mark with --decimal . or --decimal ,',
  true,
);

/** Collects what the values of one column show about its type and notation, in constant memory. */
export class ColumnSurvey {
  readonly header: string;
  /** Values that are not missing. */
  count = 0;
  /** Whether the values are ascending integers, which proves that they are unique. */
  isAscending = true;
  private first: Sample | null = null;
  private firstNullWord: Sample | null = null;
  private nullWords = 0;
  private hasNested = false;
  private last = -1;
  private readonly declared: ColumnType | null;
  private readonly families: readonly Family[];
  /** The family that takes the most values: the declared one, or text. */
  private readonly fallback: Family;
  private readonly flags: ValueFlags;

  /** `declared` is null if the type is to be inferred. */
  constructor(header: string, declared: ColumnType | null, isCsv: boolean, flags: ValueFlags) {
    const guesses = isCsv ? (['json', 'text'] as const) : (['text', 'json'] as const);
    const types: readonly ColumnType[] =
      declared === null ? ['bool', 'float', 'timestamp', ...guesses] : [declared === 'int' ? 'float' : declared];
    this.header = header;
    this.declared = declared;
    this.families = types.map((type) => new Family(type, declared === null, isCsv, flags));
    this.fallback = this.families.reduce((found, family) => (family.type === 'text' ? family : found));
    this.flags = flags;
  }

  observe(field: Field, line: number): void {
    if (isMissing(field, this.flags)) return;
    this.count += 1;
    this.first ??= { line, field };
    const text = trimmedText(field);
    if (this.isAscending) this.noteOrder(typeof field === 'number' ? String(field) : text);
    if (typeof field === 'object' && !(field instanceof Bare)) this.hasNested = true;
    const isNull = text !== null && isNullWord(text);
    if (isNull) {
      this.nullWords += 1;
      this.firstNullWord ??= { line, field };
    }
    for (const family of this.families) {
      if (isNull && hasNullWords(family.type)) continue;
      // Scalars from a JSON file need no check against json: the text family finds the same problems.
      if (family.type === 'json' && this.declared === null && family === this.families.at(-1) && !this.hasNested)
        continue;
      family.observe(field, line);
    }
    // Report a value that fits no type at once, instead of after the whole file.
    if (this.fallback.candidates.every(({ mismatch }) => mismatch !== null) && !this.hasNested) this.chosen();
  }

  /** The reading that the values prove, if they rule out the other decimal mark or date order. */
  evidence(): Reading | null {
    const family = this.chosen();
    const [only, other] = family.fitting();
    return family.candidates.length === 2 && other === undefined ? (only?.reading ?? null) : null;
  }

  /** Decides how to read the column. `evidence` comes from all columns of the file, and settles what this one leaves open. */
  resolve(evidence: readonly Reading[], delimiter: string | null): Reading {
    const candidate = this.settle(this.chosen(), evidence, delimiter);
    const { reading, unsettled, fraction, hasFloatForm } = candidate;
    if (unsettled !== null) throw this.failure(unsettled, unsettled.problem);
    if (reading.type !== 'float' || this.declared === 'float') return reading;
    if (this.declared === 'int' && fraction !== null) throw this.failure(fraction, notWhole);
    return this.declared === 'int' || (fraction === null && !hasFloatForm) ? { ...reading, type: 'int' } : reading;
  }

  /** The number of values that are not null under the resolved type. */
  filled(): number {
    return this.count - (hasNullWords(this.chosen().type) ? this.nullWords : 0);
  }

  /** Explains decisions that the user might not expect. */
  notes(): readonly string[] {
    const { type } = this.chosen();
    const word = this.firstNullWord;
    if (hasNullWords(type) && word !== null) {
      const values = this.nullWords === 1 ? '1 value that is' : `${this.nullWords} values that are`;
      return [`has ${values} read as null, such as ${quoted(word.field)} on line ${word.line}`];
    }
    if (this.declared !== null || this.first === null) return [];
    if (type !== 'text') return type === 'float' ? timeHint(this.header, this.first) : [];
    const [near] = this.families
      .flatMap((family) => (hasNullWords(family.type) ? family.candidates : []))
      .filter(({ accepted, mismatches }) => accepted > 0 && accepted >= mismatches)
      .sort((a, b) => b.accepted - a.accepted);
    const cause = near?.mismatch ?? null;
    return cause === null
      ? numberHint(this.first)
      : [`is text because of ${quoted(cause.field)} on line ${cause.line}`];
  }

  private noteOrder(text: string | null): void {
    const value = text !== null && /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    this.isAscending = value > this.last;
    this.last = value;
  }

  /** The first family that fits all values. Throws if there is none. */
  private chosen(): Family {
    const isExact = (candidate: Candidate): boolean =>
      !candidate.hasLongInteger || (candidate.fraction === null && !candidate.hasFloatForm);
    const fits = (family: Family): boolean =>
      family
        .fitting()
        .some((each) => this.declared !== null || family.type === 'text' || (each.accepted > 0 && isExact(each)));
    const family = this.families.find(fits);
    if (family !== undefined) return family;
    const fallback = this.hasNested ? this.families.at(-1) : this.fallback;
    // The candidate that got furthest is the likeliest to be the right one.
    const objections = fallback?.candidates.flatMap(({ mismatch }) => mismatch ?? []) ?? [];
    const furthest = objections.reduce((a, b) => (b.line > a.line ? b : a));
    throw this.failure(furthest, furthest.problem);
  }

  private settle(family: Family, evidence: readonly Reading[], delimiter: string | null): Candidate {
    const fitting = family.fitting();
    const [first] = fitting;
    assert(first !== undefined, 'the chosen family has a candidate that fits');
    const { difference, type } = family;
    if (fitting.length === 1 || difference === null) return first;
    const proven = fitting.filter(({ reading }) =>
      evidence.some((it) => it.type === type && it.decimal === reading.decimal && it.dateOrder === reading.dateOrder),
    );
    if (proven.length === 1) return proven[0] ?? first;
    // Programs that write JSON, or separate values by commas, use a decimal point.
    const usesPoint =
      (delimiter === null || delimiter === ',') && trimmedText(difference.field)?.includes('.') === true;
    if (type === 'float' && usesPoint) return first;
    throw this.failure(difference, type === 'float' ? twoNumbers : twoDates);
  }

  private failure(sample: Sample, problem: Problem): Error {
    const orText = this.declared === null && problem.needsFlag ? '\nTo keep the column as text, use --types.' : '';
    const isTotals = isTotalsLabel(trimmedText(sample.field) ?? '');
    const fix = isTotals
      ? `If a row of totals ends the file, pass --last-line ${sample.line - 1}.`
      : problem.fix + orText;
    return valueFailure(this.header, sample, new Problem(problem.what, fix, problem.needsFlag));
  }
}
