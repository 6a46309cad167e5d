import { assert } from '@kimberlite/base';
import type { ColumnType } from '@kimberlite/kernel';
import { unwrapped } from '../files/extended-json.ts';
import { Bare, type Field, isNested, Numeral, quoted, trimmedText } from '../files/field.ts';
import { isJsonNumber } from '../files/json-numbers.ts';
import { isTotalsLabel } from '../files/totals.ts';
import { plainNumber } from '../values/numbers.ts';
import { Problem } from '../values/problem.ts';
import { isMissing, isNullWord, notDecimal, notWhole, type Reading, type ValueFlags } from '../values/read-value.ts';
import { twoDates } from '../values/timestamps.ts';
import { Candidate } from './candidate.ts';
import { Collisions } from './collisions.ts';
import { namesAmount } from './column-names.ts';
import { confirmsThousands, type Evidence, type FileNotation, NumberSpelling, usesPoint } from './notation.ts';
import { NullWords } from './null-words.ts';
import { numberHint, TimeHint } from './type-hints.ts';
import { cite, type Doubt, type Sample, valueFailure } from './value-failure.ts';

type Origin = Pick<Reading, 'isCsv' | 'isTypeGiven'>;

/** Which of the types that depend on the cluster a new column may get. */
export interface Inference {
  /** Whether the cluster has `decimal` and `uuid`. */
  readonly hasNewTypes: boolean;
  /** Whether prices become decimals. Programs read those as strings, so the cluster's module must name an edition. */
  readonly hasExactAmounts: boolean;
}

/**
 * The candidate ways to read a column as one type. There are two while the decimal mark (`.` or `,`) or the order of
 * day and month is unknown.
 */
class Family {
  readonly type: ColumnType;
  readonly candidates: readonly Candidate[];
  /** The first value that the two candidates read differently. */
  difference: Sample | null = null;
  readonly spelling = new NumberSpelling();

  constructor(type: ColumnType, isGuess: boolean, origin: Origin, flags: ValueFlags) {
    const first: Reading = { type, decimal: flags.decimal ?? '.', dateOrder: flags.dateOrder ?? 'dmy', ...origin };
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
    if (this.type === 'float' && (first ?? second) !== undefined) this.spelling.observe(trimmedText(field) ?? '');
  }

  fitting(): readonly Candidate[] {
    return this.candidates.filter(({ mismatch }) => mismatch === null);
  }
}

/** Types in which words such as `n/a` mean null. */
const hasNullWords = (type: ColumnType): boolean =>
  type === 'float' || type === 'timestamp' || type === 'bool' || type === 'uuid';

/** The form in which a uuid column returns its values. */
const canonicalUuid = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;

const twoNumbers = new Problem(
  'could have a decimal mark or a thousands separator',
  'Name the decimal mark with --decimal . or --decimal ,',
  true,
);

const markName = ({ decimal }: Reading): string => (decimal === '.' ? 'decimal point' : 'decimal comma');

function borrowedNote({ line, field }: Sample, { header, reading }: Evidence): string {
  const [value, other] = [`${quoted(field)} on line ${line}`, `column ${quoted(header)}`];
  if (reading.type !== 'float') {
    const first = reading.dateOrder === 'mdy' ? 'month' : 'day';
    return `reads ${value} with the ${first} first, as ${other} has it; --date-order can change that`;
  }
  const number = Number(plainNumber(trimmedText(field) ?? '', reading.decimal));
  return `reads ${value} as ${number}, because ${other} has a ${markName(reading)}; --decimal can change that`;
}

/** Collects what the values of one column show about its type and notation, in bounded memory. */
export class ColumnSurvey {
  readonly header: string;
  /** Values that are not missing. */
  count = 0;
  /** Whether the values are strictly ascending integers, which proves that they are unique. */
  isAscending = true;
  private first: Sample | null = null;
  private readonly nullWords = new NullWords();
  /** Finds JSON values that would be the same as text, such as `1` and `"1"`. */
  private readonly jsonTypes = new Collisions();
  /** The candidate that `resolve` chose, and the type that it gave. */
  private resolved: { readonly candidate: Candidate; readonly type: ColumnType } | null = null;
  /**
   * Set if a new column's values fit a type that would change them, as a float would change the version `1.10`. It
   * holds the type to use instead, and the reason.
   */
  private safer: (Doubt & { readonly family: Family }) | null = null;
  private readonly isCsv: boolean;
  private hasNested = false;
  /** Whether a uuid column would return every value exactly as a text column does. */
  private isUuid = true;
  /**
   * Whether a value came in a MongoDB wrapper such as `{"$date":…}`. The file then states the type, so the notes
   * suggest no other.
   */
  private isWrapped = false;
  private last = -1;
  /** The note to print if this column's decimal mark or date order was inferred from another column. */
  private borrowed: string | null = null;
  private readonly declared: ColumnType | null;
  private readonly families: readonly Family[];
  /** The candidates of the type to use if no narrower one fits: the declared type, or text. */
  private readonly fallback: Family;
  private readonly flags: ValueFlags;
  private readonly timeHint: TimeHint;

  /** `declared` is null if the type is to be inferred. */
  constructor(header: string, declared: ColumnType | null, origin: Origin, flags: ValueFlags) {
    const guesses = origin.isCsv ? (['json', 'text'] as const) : (['text', 'json'] as const);
    const types: readonly ColumnType[] =
      declared === null
        ? ['bool', 'float', 'timestamp', ...guesses]
        : [declared === 'int' || declared === 'decimal' ? 'float' : declared];
    this.header = header;
    this.declared = declared;
    this.timeHint = new TimeHint(header);
    this.families = types.map((type) => new Family(type, declared === null, origin, flags));
    this.isCsv = origin.isCsv;
    this.fallback = this.families.reduce((found, family) => (family.type === 'text' ? family : found));
    this.flags = flags;
  }

  observe(written: Field, line: number): void {
    const field = this.declared === 'json' ? written : unwrapped(written);
    if (isMissing(field, this.flags)) return;
    this.count += 1;
    this.first ??= { line, field };
    this.isWrapped ||= field !== written;
    const text = trimmedText(field);
    if (this.isAscending) this.noteOrder(typeof field === 'number' ? String(field) : text);
    if (isNested(field)) this.hasNested = true;
    this.isUuid &&= text !== null && canonicalUuid.test(field instanceof Bare ? field.asText : String(field));
    const isNull = text !== null && isNullWord(text);
    if (isNull) this.nullWords.observe(text, field, line);
    else if (this.declared === null && !this.hasNested) this.timeHint.observe(field, line);
    const isJsonGuess = !this.isCsv && this.declared === null;
    if (isJsonGuess && !this.hasNested) this.noteJsonType(field, line);
    for (const family of this.families) {
      if (isNull && hasNullWords(family.type)) continue;
      if (family.type !== 'json') family.observe(field, line);
      // In a JSON file, skip trying plain scalars as json. Trying them as text already finds the same problems.
      else if (!isJsonGuess || this.hasNested || typeof written === 'object' || typeof written === 'bigint') {
        family.observe(written, line);
      }
    }
    // Report a value that fits no type at once, instead of after the whole file.
    if (this.fallback.candidates.every(({ mismatch }) => mismatch !== null) && !this.hasNested) this.chosen();
  }

  /**
   * The decimal mark or date order that this column proves, for use in ambiguous columns. Null unless its values rule
   * out the alternative.
   */
  evidence(): Evidence | null {
    const family = this.chosen();
    const [only, other] = family.fitting();
    if (family.candidates.length !== 2 || only === undefined || other !== undefined) return null;
    const { reading, numberForms } = only;
    if (this.declared === null && numberForms.hasDoubtfulGroups()) return null;
    const isGrouped = family.spelling.isGrouped(reading.decimal);
    const provesComma = numberForms.provesComma || this.declared !== null || namesAmount(this.header);
    return { header: this.header, reading, isGrouped, provesComma };
  }

  hasDottedDates(): boolean {
    return this.chosen().type === 'timestamp' && /^\d\d?\.\d\d?\.\d\d/.test(trimmedText(this.first?.field) ?? '');
  }

  /** Whether a new column may become a decimal or a uuid, on a cluster that has those types. */
  suggestsNewType(): boolean {
    if (this.declared !== null || this.count === 0) return false;
    return (
      this.isUuid ||
      this.chosen()
        .fitting()
        .some((candidate) => candidate.proofOfDecimal() !== null || candidate.holdsAmounts(this.header))
    );
  }

  /** Decides how to read the column. The rest of the file may settle what this column leaves open. */
  resolve(file: FileNotation, { hasNewTypes, hasExactAmounts }: Inference): Reading {
    const infersNewType = hasNewTypes && this.suggestsNewType();
    if (this.declared === null) this.avoidLoss(file, infersNewType);
    const candidate = this.settle(this.chosen(), file);
    const { reading, unsettled, fraction, beyondDecimal } = candidate;
    if (unsettled !== null) throw this.failure(unsettled, unsettled.problem);
    if (this.declared === 'int' && fraction !== null) throw this.failure(fraction, notWhole);
    if (this.declared === 'decimal' && beyondDecimal !== null) throw this.failure(beyondDecimal, notDecimal);
    const type = this.declared ?? this.inferredType(candidate, infersNewType, hasExactAmounts);
    this.resolved = { candidate, type };
    return { ...reading, type };
  }

  private inferredType(candidate: Candidate, infersNewType: boolean, hasExactAmounts: boolean): ColumnType {
    if (infersNewType && this.isUuid) return 'uuid';
    if (infersNewType && candidate.proofOfDecimal() !== null) return 'decimal';
    if (infersNewType && hasExactAmounts && candidate.holdsAmounts(this.header)) return 'decimal';
    return candidate.reading.type === 'float' && candidate.isWhole() ? 'int' : candidate.reading.type;
  }

  /** Gives a new column a type that keeps its values, if the first type that fits would change or merge them. */
  private avoidLoss(file: FileNotation, infersNewType: boolean): void {
    const family = this.chosen();
    if (hasNullWords(family.type)) {
      const candidate = this.settle(family, file);
      const isExact = infersNewType && candidate.proofOfDecimal() !== null;
      const doubt = candidate.doubt(this.header, file, isExact) ?? this.nullWords.doubt();
      if (doubt === null) return;
      this.safer = { family: this.fallback, ...doubt };
      this.borrowed = null;
    }
    const pair = this.jsonTypes.pair();
    const json = this.families.find(({ type }) => type === 'json');
    if (pair === null || json === undefined || this.chosen().type !== 'text') return;
    this.safer = {
      family: json,
      reason: `text would lose the difference between ${cite(pair[0])} and ${cite(pair[1])}`,
    };
  }

  /** The lower-case words that are read as null. Call it after `resolve`. */
  wordsReadAsNull(): readonly string[] {
    return hasNullWords(this.chosen().type) ? [...this.nullWords.firstUses.keys()] : [];
  }

  /** The number of values that are not null under the resolved type. */
  filled(): number {
    return this.count - (hasNullWords(this.chosen().type) ? this.nullWords.count : 0);
  }

  /** Explains decisions that the user might not expect. Call it after `resolve`. */
  notes(wordsReadAsNull: ReadonlySet<string>): readonly string[] {
    assert(this.resolved !== null, 'the column is resolved');
    const { candidate, type } = this.resolved;
    const proof = candidate.proofOfDecimal();
    const whyDecimal =
      proof === null ? 'it may hold money, whose sums must be exact' : `a float would round ${cite(proof)}`;
    return [
      ...(this.declared === null && type === 'decimal'
        ? [`is decimal because ${whyDecimal}; --types can change that`]
        : []),
      ...(this.declared === null && type === 'uuid' && this.first !== null && !this.isWrapped
        ? [
            `is uuid because of values such as ${cite(this.first)}; --types can make it text, which takes other values too`,
          ]
        : []),
      ...(this.borrowed === null ? [] : [this.borrowed]),
      ...this.typeNotes(),
      ...(this.chosen().type === 'float' ? this.timeHint.notes() : []),
      ...candidate.notes(this.header, type),
      ...(type === 'text' && this.isCsv ? this.nullWords.textNotes(wordsReadAsNull) : []),
    ];
  }

  private typeNotes(): readonly string[] {
    const { type } = this.chosen();
    if (this.safer !== null) {
      const { reason, flag } = this.safer;
      return [`is ${type} because ${reason}; ${flag === undefined ? '' : `${flag} or `}--types can change that`];
    }
    if (hasNullWords(type) && this.nullWords.count > 0) return this.nullWords.nullNotes();
    if (this.declared !== null || this.first === null || type !== 'text') return [];
    const [near] = this.families
      .flatMap((family) => (hasNullWords(family.type) ? family.candidates : []))
      .filter(({ accepted, mismatches }) => accepted > 0 && accepted >= mismatches)
      .sort((a, b) => b.accepted - a.accepted);
    const cause = near?.mismatch ?? null;
    if (cause !== null) return [`is text because of ${cite(cause)}`];
    return this.isWrapped ? [] : numberHint(this.first, this.flags.decimal);
  }

  private noteJsonType(field: Field, line: number): void {
    const text = field instanceof Numeral ? field.text : String(field);
    const isString = typeof field === 'string';
    const isTruth = text === 'true' || text === 'false';
    if (isString && !isTruth && !isJsonNumber(text)) return;
    this.jsonTypes.observe(text, isTruth ? 'bool' : 'number', isString ? 'string' : 'literal', field, line);
  }

  private noteOrder(text: string | null): void {
    const value = text !== null && /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN;
    this.isAscending = value > this.last;
    this.last = value;
  }

  /** The first family that fits all values. Throws if there is none. */
  private chosen(): Family {
    if (this.safer !== null && this.safer.family.fitting().length > 0) return this.safer.family;
    const fits = (family: Family): boolean =>
      family.fitting().some((each) => this.declared !== null || family.type === 'text' || each.accepted > 0);
    const family = this.families.find(fits);
    if (family !== undefined) return family;
    const fallback = this.hasNested ? this.families.at(-1) : this.fallback;
    // Report the error of the reading that failed latest in the file, because that is most likely the intended reading.
    const objections = fallback?.candidates.flatMap(({ mismatch }) => mismatch ?? []) ?? [];
    const furthest = objections.reduce((a, b) => (b.line > a.line ? b : a));
    throw this.failure(furthest, furthest.problem);
  }

  private settle(family: Family, file: FileNotation): Candidate {
    const fitting = family.fitting();
    const [first] = fitting;
    assert(first !== undefined, 'the chosen family has a candidate that fits');
    const { difference, type, spelling } = family;
    if (fitting.length === 1 || difference === null) return first;
    const [proven, contrary] = fitting.flatMap((candidate) => {
      const { decimal, dateOrder } = candidate.reading;
      const by = file.evidence.find(
        ({ reading }) => reading.type === type && reading.decimal === decimal && reading.dateOrder === dateOrder,
      );
      return by === undefined ? [] : [{ candidate, by }];
    });
    const isPointAssumed = type === 'float' && usesPoint(file) && !spelling.isGrouped('.');
    // The first candidate reads a point as the decimal mark. If the file's format implies that, use it unless other
    // columns prove only the opposite.
    if (isPointAssumed && (proven === undefined || proven.candidate === first)) return first;
    if (proven === undefined || contrary !== undefined) {
      throw this.failure(difference, type === 'float' ? twoNumbers : twoDates);
    }
    const { candidate, by } = proven;
    const { decimal } = candidate.reading;
    const mustBeWhole = this.declared === 'int' && fitting.some(({ fraction }) => fraction !== null);
    if (spelling.isGrouped(decimal) && !mustBeWhole && !confirmsThousands(decimal, spelling, file)) {
      const doubt = `Column ${quoted(by.header)} has a ${markName(by.reading)}, but this one may differ.`;
      throw this.failure(difference, new Problem(twoNumbers.what, `${doubt} ${twoNumbers.fix}`, true));
    }
    this.borrowed = borrowedNote(difference, by);
    return candidate;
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
