import type { DecimalMark } from '../values/numbers.ts';
import type { Reading } from '../values/read-value.ts';

/** What the spelling of a column's numbers shows, beyond which decimal marks fit them. */
export class NumberSpelling {
  private hasPoint = false;
  private hasComma = false;
  /** Whether a whole number is too small to have a thousands separator. Zero does not count: it is often a filler. */
  private hasSmall = false;
  /** Whether a whole number is large enough to have one, but does not. */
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

  /** Whether the column looks like `980` and `1.250`. A column with three decimals would have `980.000`. */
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
  /** True if the column has a decimal comma that cannot separate a list. */
  readonly provesComma: boolean;
}

/** What the whole file shows about its notation. */
export interface FileNotation {
  readonly evidence: readonly Evidence[];
  /** Null for JSON. */
  readonly delimiter: string | null;
  /** True if a column has dates such as `24.12.2024`, as spreadsheets with a point for thousands write them. */
  readonly hasDottedDates: boolean;
}

/** Programs that write JSON, or separate values by commas, use a decimal point. */
export const usesPoint = ({ delimiter }: FileNotation): boolean => delimiter === null || delimiter === ',';

/**
 * Whether the decimal mark of other columns may turn this column's mark into a thousands separator. Their mark alone
 * is not enough: files mix notations, as with coordinates beside prices, and a wrong guess multiplies values by 1,000.
 */
export function confirmsThousands(decimal: DecimalMark, spelling: NumberSpelling, file: FileNotation): boolean {
  if (file.evidence.some(({ reading, isGrouped }) => isGrouped && reading.decimal === decimal)) return true;
  // Semicolons are the separator of locales with a decimal comma.
  if (decimal === '.') return file.delimiter !== ';' || spelling.looksWhole();
  return !usesPoint(file) && (spelling.looksWhole() || file.hasDottedDates);
}
