import { type CliFailure, fail } from '@kimberlite/tooling';
import { isNullWord } from '../values/read-value.ts';
import type { CsvLine } from './csv-lines.ts';

export const filled = ({ values }: CsvLine): number => values.filter((value) => value !== '').length;

/** Whether a value is a number or a numeric date. */
export const looksLikeData = (value: string): boolean => /^[-+−(]?[.,]?\d[\d\s.,:/TZ+)-]*$/.test(value);

/** Whether a line is metadata such as `Exported:,today`, or starts a Markdown code fence. */
const isLabel = ({ values: [first = '', second = ''] }: CsvLine): boolean =>
  first.startsWith('```') || (first.endsWith(':') && !second.endsWith(':'));

/** Whether a value is a year. Unlike other numbers, years are common as column names. */
export const isYear = (value: string): boolean => /^(19|20)\d\d$/.test(value);

const isData = (value: string): boolean => looksLikeData(value) && !isYear(value);

/** The line's first value that looks like data instead of a column name, if any. */
export const dataIn = ({ values }: CsvLine): string | undefined => values.find(isData);

const isEnclosedData = (value = ''): boolean => /^'.*'$/.test(value) && isData(value.slice(1, -1));

/**
 * The line's first number or date in apostrophes, such as `'40-49'`, whose column has more such values below. If the
 * column has none, the value may be the column's name.
 */
export const enclosedDataIn = ({ line, values }: CsvLine, lines: readonly CsvLine[]): string | undefined =>
  values.find(
    (value, i) => isEnclosedData(value) && lines.some((row) => row.line > line && isEnclosedData(row.values[i])),
  );

/** Normalizes a name for comparison: in lower case, and without spaces or punctuation. */
const folded = (name: string): string => name.toLowerCase().replaceAll(/[^\p{L}\p{N}]/gu, '');

/**
 * Common column names in English and German. If a file holds only text, such names are the only way to tell its header
 * from a title or a data row.
 */
const commonNames = `id key code name firstname lastname fullname surname username user title description type category
  status value note notes comment email phone address street city state region country zip postcode company department
  role customer product item sku price amount quantity qty date time age url
  nr nummer vorname nachname bezeichnung artikel kunde straße ort stadt plz land preis menge betrag datum`.split(/\s+/);

const namesOf = (columns: readonly string[]): ReadonlySet<string> =>
  new Set([...commonNames, ...columns].map(folded).filter((name) => name !== ''));

/** Whether at least half of a line's values are columns of the table or common names. */
export function hasKnownNames(line: CsvLine, columns: readonly string[]): boolean {
  const names = namesOf(columns);
  return line.values.filter((value) => names.has(folded(value))).length * 2 >= filled(line);
}

/**
 * A line that fills every column and is followed by an empty line may be a title, if it has at most this many values.
 * For a wider line, an empty line below it is no evidence of a title.
 */
const titleValuesMax = 3;

const isLowerCaseName = (value: string): boolean => /^[a-z][a-z\d_]*$/.test(value);

const twoHeaders = (upper: CsvLine, lower: CsvLine): CliFailure =>
  fail(
    'AmbiguousHeader',
    `Line ${upper.line} could be a title or the header, so line ${lower.line} could be the header or a row.`,
    `Pass --header-line ${upper.line} or --header-line ${lower.line}.`,
  );

/**
 * Decides which of a file's first lines is its header. A line that may be a row is chosen only with evidence that it is
 * a header.
 */
class HeaderSearch {
  /** The lines that are not empty. */
  private readonly lines: readonly CsvLine[];
  private readonly afterEmpty: ReadonlySet<CsvLine>;
  private readonly width: number;
  private readonly names: ReadonlySet<string>;

  constructor(lines: readonly CsvLine[], commonWidth: number, columns: readonly string[]) {
    const used = lines.map(({ values }) => values.findLastIndex((value) => value !== '') + 1);
    this.lines = lines.filter((line) => filled(line) > 0);
    this.afterEmpty = new Set(lines.filter((_, i) => used[i - 1] === 0));
    this.width = Math.min(commonWidth, Math.max(...used));
    this.names = namesOf(columns);
  }

  find(): CsvLine | undefined {
    const first = this.lines.find((line) => !isLabel(line) && this.isWide(line));
    if (first === undefined) return this.lines[0];
    const skipped = this.skippedRival(first);
    if (skipped !== undefined && this.choose(skipped, first) === skipped) return skipped;
    return this.isComplete(first) ? this.afterFullTitle(first) : this.afterPartialLine(first);
  }

  /** Finds a line above `first` that was skipped as a title or as metadata, but could be the header. */
  private skippedRival(first: CsvLine): CsvLine | undefined {
    const above = this.lines.filter(({ line }) => line < first.line);
    const isOnlyLabel = above.filter(isLabel).length === 1;
    const wordy = above.filter((line) => dataIn(line) === undefined);
    return (
      wordy.find((line) => this.namesColumns(line)) ??
      wordy.find((line) =>
        isLabel(line)
          ? isOnlyLabel && filled(line) > 1 && this.isWide(line)
          : filled(line) > 1 || this.knownNames(line) > 0,
      )
    );
  }

  private choose(upper: CsvLine, lower: CsvLine): CsvLine {
    const upperNames = this.namesColumns(upper);
    // If the lower line holds data, choose the upper one if it could be a header. Otherwise return the lower one
    // anyway, so that the caller reports a header that holds data.
    if (dataIn(lower) !== undefined) return upperNames || this.isWide(upper) ? upper : lower;
    const lowerNames = this.namesColumns(lower) || this.isAboveData(lower);
    if (upperNames && !lowerNames) return upper;
    if (!upperNames && (lowerNames || this.isSetApart(lower))) return lower;
    if (this.isSetApart(lower) && this.isAboveData(lower)) return lower;
    throw twoHeaders(upper, lower);
  }

  /**
   * Chooses the header when `first` fills every column. That is usually `first` itself, but in a narrow table a title
   * can fill every column too.
   */
  private afterFullTitle(first: CsvLine): CsvLine {
    const next = this.below(first).find((line) => !isLabel(line) && this.isWide(line));
    if (next === undefined || this.width < 2 || this.namesColumns(first) || dataIn(next) !== undefined) return first;
    const isPhrase = first.values.some((value) => /\s/.test(value));
    const isApart = this.width <= titleValuesMax && this.isSetApart(next);
    const standsOut = isPhrase && (isApart || this.isOnlyLowerCase(next));
    const namesColumns = this.namesColumns(next);
    if (namesColumns && (standsOut || (isPhrase && this.isAboveData(next)))) return next;
    if (namesColumns || standsOut) throw twoHeaders(first, next);
    return first;
  }

  /**
   * Chooses the header when `first` leaves some columns empty. `first` may then be a title, or the upper of two header
   * lines.
   */
  private afterPartialLine(first: CsvLine): CsvLine {
    const next = this.below(first).find((line) => this.isComplete(line));
    if (next === undefined || dataIn(next) !== undefined) return first;
    const isNextHeader = this.namesColumns(next) || this.isAboveData(next);
    if (this.namesColumns(first) && !isNextHeader) return first;
    const skipsRows = this.below(first).some((line) => line.line < next.line && !isLabel(line) && this.isWide(line));
    if (this.isSetApart(next) && (isNextHeader || !skipsRows)) return next;
    throw twoHeaders(first, next);
  }

  private below(upper: CsvLine): readonly CsvLine[] {
    return this.lines.filter(({ line }) => line > upper.line);
  }

  /**
   * Whether the line has a value in every column. The first may be empty, because tools that write an index column
   * leave it unnamed.
   */
  private isComplete({ values }: CsvLine): boolean {
    return values.length >= this.width && values.slice(1, this.width).every((value) => value !== '');
  }

  private isWide(line: CsvLine): boolean {
    return this.isComplete(line) || filled(line) * 2 > this.width;
  }

  private knownNames({ values }: CsvLine): number {
    return values.filter((value) => this.names.has(folded(value))).length;
  }

  /**
   * Whether the line looks like a header, because it names several known columns. One known name is not enough:
   * `Name:,Ada` is a line of metadata, and `user` may be a value.
   */
  private namesColumns(line: CsvLine): boolean {
    const known = this.knownNames(line);
    return known >= 2 && known * 2 >= filled(line);
  }

  /** Whether the line has a word above a column of numbers or dates. */
  private isAboveData(line: CsvLine): boolean {
    const rows = this.below(line);
    return line.values.some((name, i) => {
      const column = rows.map(({ values }) => values[i] ?? '').filter((value) => value !== '');
      const isWord = /\p{L}/u.test(name) && !isNullWord(name);
      return isWord && column.filter(looksLikeData).length * 2 > column.length;
    });
  }

  /** Whether the line consists of lower-case names, and no value below it is one. */
  private isOnlyLowerCase(line: CsvLine): boolean {
    const rows = this.below(line);
    const isNames = line.values.slice(0, this.width).every(isLowerCaseName);
    return isNames && rows.length > 0 && !rows.some(({ values }) => values.some(isLowerCaseName));
  }

  /** Whether an empty line precedes it. That means nothing in a file with an empty line before every row. */
  private isSetApart(line: CsvLine): boolean {
    const rows = this.below(line);
    return this.afterEmpty.has(line) && (rows.length === 0 || rows.some((row) => !this.afterEmpty.has(row)));
  }
}

/** Skips titles and export details. Fails if two lines could be the header. `columns` are those of the table. */
export const findHeader = (lines: readonly CsvLine[], width: number, columns: readonly string[]): CsvLine | undefined =>
  new HeaderSearch(lines, width, columns).find();
