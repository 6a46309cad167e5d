import { Bare, type Field } from '../files/field.ts';
import { type DecimalMark, withoutEndZeros } from '../values/numbers.ts';
import { Collisions } from './collisions.ts';
import { namesAmount, namesVersion } from './column-names.ts';
import type { FileNotation } from './notation.ts';
import { cite, type Doubt, type Sample } from './value-failure.ts';

const address = /^(?:(?:25[0-5]|2[0-4]\d|[01]?\d?\d)(?:\.|$)){4}$/;
/**
 * Matches a number with thousands separators that may really be a list of items of similar length, such as
 * `101,102,103` or `10,20,300`. Most real amounts have a shorter first group, or a group that starts with `0`.
 */
const evenGroups = /^(?:\d{3}(?:[.,][1-9]\d\d)+|\d\d(?:,[1-9]\d)+,[1-9]\d\d)$/;
/**
 * Matches a number with two or more separators. Identity and account numbers, such as `19.582.027`, are often written
 * like that.
 */
const severalGroups = /[.,]\d+[.,]/;
const versionShape = /^\d+(?:\.(?:0|[1-9]\d{0,2}))?$/;
const accountingSign = /^\(|-$/;

/**
 * Collects signs that a new column whose values all parse as numbers really holds something else, such as versions,
 * lists or IP addresses.
 */
export class NumberForms {
  private readonly decimal: DecimalMark;
  private readonly paddings = new Collisions();
  /** The first number with a zero at the end of its fraction. */
  private padded: Sample | null = null;
  private isVersionShaped = true;
  /** The first number with thousands separators, and whether all such numbers could also be lists or IP addresses. */
  private grouped: Sample | null = null;
  private mayBeGroupedList = true;
  private mayBeAddress = true;
  /**
   * The first number with several thousands separators, and whether any number has a fraction, which no identifier
   * does.
   */
  private identifier: (Sample & { readonly plain: string }) | null = null;
  private hasFraction = false;
  /** The first number with a decimal comma, and the lengths of the fractions. */
  private comma: Sample | null = null;
  private commaDigits = 0;
  private hasMixedDigits = false;
  /**
   * Whether every number with a decimal comma could also be a list of two ascending integers, such as `2,4` or `10,12`.
   */
  private isAscendingPairs = true;
  /** Whether a number has a decimal comma that cannot separate a list, as in `1,05` or `1.234,5`. */
  provesComma = false;
  /** The first number such as `(7)` or `7-`, and whether any other value shows that the column holds amounts. */
  private accounting: Sample | null = null;
  private hasOrdinary = false;

  constructor(decimal: DecimalMark) {
    this.decimal = decimal;
  }

  /** `plain` is the number in JavaScript's notation, with the zeros that it was written with. */
  observe(plain: string, field: Field, line: number): void {
    const point = plain.indexOf('.');
    const fraction = point === -1 ? '' : plain.slice(point + 1);
    if (!/[eE]/.test(plain)) this.notePadding(point === -1 ? plain : plain.slice(0, point), fraction, field, line);
    if (!(field instanceof Bare)) return;
    const { text } = field;
    this.isVersionShaped &&= versionShape.test(text);
    const isAccounting = text !== plain && accountingSign.test(text);
    if (isAccounting) this.accounting ??= { line, field };
    this.hasOrdinary ||= !isAccounting || fraction !== '' || /[.,]/.test(text);
    const isGrouped = text.includes(this.decimal === '.' ? ',' : '.');
    this.hasFraction ||= fraction !== '';
    if (isGrouped) {
      if (this.identifier === null && severalGroups.test(text)) this.identifier = { line, field, plain };
      this.grouped ??= { line, field };
      this.mayBeAddress &&= address.test(text);
      this.mayBeGroupedList &&= address.test(text) || evenGroups.test(text);
    }
    if (this.decimal === '.' || fraction === '') return;
    this.hasMixedDigits ||= this.comma !== null && fraction.length !== this.commaDigits;
    this.comma ??= { line, field };
    this.commaDigits = fraction.length;
    const whole = Number.parseInt(plain, 10);
    this.isAscendingPairs &&= whole > 0 && whole < Number(fraction);
    this.provesComma ||= /^0\d|[eE]/.test(fraction) || /\d[.\s'’]\d/.test(text);
  }

  private notePadding(whole: string, fraction: string, field: Field, line: number): void {
    const needed = withoutEndZeros(fraction);
    // Trailing zeros do not count as significant in two cases: in a zero such as `0.00`, which is often a filler, and
    // in a whole number in JSON, which programs write as either `1` or `1.0`.
    if (needed === '' && (whole === '0' || !(field instanceof Bare))) return;
    if (needed !== fraction) this.padded ??= { line, field };
    this.paddings.observe(`${whole}.${needed}`, needed.length, fraction.length, field, line);
  }

  /** Whether the marks between groups of digits may be those of a list or an address. */
  hasDoubtfulGroups(): boolean {
    return this.grouped !== null && this.mayBeGroupedList && this.comma === null;
  }

  /** Why the column must be text, or null. `isMarkGiven` is true with --decimal. */
  doubt(header: string, file: FileNotation, isMarkGiven: boolean): Doubt | null {
    const { grouped, accounting } = this;
    if (grouped !== null && this.mayBeAddress && this.comma === null)
      return { reason: `${cite(grouped)} may be an IP address` };
    if (accounting !== null && !this.hasOrdinary && !namesAmount(header)) {
      return { reason: `${cite(accounting)} may be a label rather than a negative number` };
    }
    const list = isMarkGiven || namesAmount(header) ? null : this.possibleList(file);
    if (list !== null) return { reason: `${cite(list)} may be a list`, flag: '--decimal' };
    return this.paddingDoubt(header);
  }

  private possibleList(file: FileNotation): Sample | null {
    const alike = file.evidence.filter(({ reading }) => reading.type === 'float' && reading.decimal === this.decimal);
    const isLocal = this.decimal === ',' && file.hasDottedDates;
    if (isLocal || alike.some(({ isGrouped }) => isGrouped)) return null;
    if (this.hasDoubtfulGroups()) return this.grouped;
    // A semicolon-separated file usually has decimal commas. Assume so, unless the values all look like ascending pairs
    // and their lengths after the comma vary.
    const isUsual = file.delimiter === ';' && !(this.isAscendingPairs && this.hasMixedDigits);
    const isProven = this.provesComma || isUsual || alike.some(({ provesComma }) => provesComma);
    return isProven ? null : this.comma;
  }

  private paddingDoubt(header: string): Doubt | null {
    const { padded, paddings } = this;
    const pair = paddings.pair();
    if (pair !== null)
      return { reason: `a number would not keep the decimal places of both ${cite(pair[0])} and ${cite(pair[1])}` };
    if (padded === null || !(padded.field instanceof Bare)) return null;
    // Values such as 1.9 and 1.10 in one column suggest version numbers. Prices would all have the same number of
    // decimal places.
    const isSequence = this.isVersionShaped && paddings.hasMixedGroup(1) && !namesAmount(header);
    return isSequence || namesVersion(header)
      ? { reason: `${cite(padded)} may be a version, whose last zero counts` }
      : null;
  }

  /** Notes on a column that is stored as numbers. */
  notes(header: string, isMarkGiven: boolean): readonly string[] {
    const { accounting, comma, identifier } = this;
    const isGuess = !isMarkGiven && !namesAmount(header);
    const mayBeList = isGuess && comma !== null && this.hasMixedDigits && !this.provesComma;
    const mayBeIdentifier = isGuess && identifier !== null && !this.hasFraction;
    return [
      ...(accounting === null ? [] : [`reads ${cite(accounting)} as a negative number; --types can keep it as text`]),
      ...(mayBeList ? [`reads ${cite(comma)} as one number; --types can keep lists as text`] : []),
      ...(mayBeIdentifier
        ? [`reads ${cite(identifier)} as the number ${identifier.plain}; --types can keep it as text`]
        : []),
    ];
  }
}
