import type { DecimalMark } from '../values/numbers.ts';
import type { Reading } from '../values/read-value.ts';

/** What the spelling of a column's numbers shows, beyond which decimal marks fit them. */
export class NumberSpelling {
  private hasPoint = false;
  private hasComma = false;
  /** Whether a whole number is too small to have a thousands separator. Zero does not count: it is often a filler. */
  private hasSmall = false;
  /** Whether a whole number is large enough for a thousands separator but has none, such as `1250`. */
  private hasUngrouped = false;

  observe(text: string): void {
    if (text.includes('.')) this.hasPoint = true;
    if (text.includes(',')) this.hasComma = true;
    this.hasSmall ||= /^[-−(]?[1-9]\d{0,2}[-)]?$/.test(text);
    this.hasUngrouped ||= /^[-−(]?\d{4,}[-)]?$/.test(text);
  }

  /** Whether a value has a thousands separator, given this decimal mark. */
  isGrouped(decimal: DecimalMark): boolean {
    return decimal === '.' ? this.hasComma : this.hasPoint;
  }

  /**
   * Whether the column seems to hold whole numbers with thousands separators, such as `980` and `1.250`. If `1.250` had
   * three decimal places, the other value would be written `980.000`.
   */
  looksWhole(): boolean {
    return this.hasSmall && !this.hasUngrouped;
  }
}

/** The notation that one column proves, because its values rule out the other decimal mark or date order. */
export interface Evidence {
  readonly header: string;
  readonly reading: Reading;
  /** True if the column also has thousands separators. */
  readonly isGrouped: boolean;
  /** True if the column has a number such as `1,05`, whose comma must be a decimal mark. `1,5` could also be a list. */
  readonly provesComma: boolean;
}

/** What the whole file shows about its notation. */
export interface FileNotation {
  readonly evidence: readonly Evidence[];
  /** Null for JSON. */
  readonly delimiter: string | null;
  /**
   * True if a column has dates such as `24.12.2024`. Locales that write dates like this usually separate thousands with
   * a point.
   */
  readonly hasDottedDates: boolean;
}

/**
 * Whether the file's format suggests a decimal point instead of a decimal comma, as JSON and comma-separated values do.
 */
export const usesPoint = ({ delimiter }: FileNotation): boolean => delimiter === null || delimiter === ',';

/**
 * Whether to read an ambiguous value such as `1.250` as 1250, given that other columns use `decimal` as their decimal
 * mark. That fact alone is not enough: files mix notations, as with coordinates beside prices, and a wrong guess
 * multiplies values by 1,000.
 */
export function confirmsThousands(decimal: DecimalMark, spelling: NumberSpelling, file: FileNotation): boolean {
  if (file.evidence.some(({ reading, isGrouped }) => isGrouped && reading.decimal === decimal)) return true;
  // In a semicolon-separated file, read `1,250` as 1250 only if the column looks like whole numbers. Such files come
  // from locales with a decimal comma.
  if (decimal === '.') return file.delimiter !== ';' || spelling.looksWhole();
  return !usesPoint(file) && (spelling.looksWhole() || file.hasDottedDates);
}
