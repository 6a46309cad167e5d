import { Bare, quoted, trimmedText, withoutSpelling } from '../files/field.ts';
import { type DecimalMark, looksLikeCode, plainNumber } from '../values/numbers.ts';
import { namesTime } from './column-names.ts';
import { cite, type Sample } from './value-failure.ts';

// Notes on inferred columns that may be meant as another type. They never change what is stored.

const unit = /^[$€£¥₹]\s*|\s*[$€£¥₹%]$/;
const isNumber = (text: string): boolean => plainNumber(text, '.') !== null || plainNumber(text, ',') !== null;

/** A note that explains why a column was inferred as text although its first value resembles a number. */
export function numberHint({ line, field }: Sample, decimal: DecimalMark | undefined): readonly string[] {
  const text = trimmedText(field) ?? '';
  const example = `${quoted(field)} on line ${line}`;
  if (unit.test(text) && isNumber(text.replace(unit, ''))) return [`is text because ${example} has a unit`];
  if (decimal !== undefined && isNumber(text) && plainNumber(text, decimal) === null) {
    return [`is text because ${example} does not fit --decimal`];
  }
  if (!isNumber(text)) return [];
  if (!(field instanceof Bare)) return [`is text because ${example} is quoted; --types can change that`];
  return looksLikeCode(text)
    ? [`is text because a number would not keep the form of ${example}; --types can change that`]
    : [];
}

/**
 * For each unit of time, a pattern for the numbers that would be plausible dates: 1908 to 2119 for spreadsheet days,
 * and 2001 to 2033 for Unix times.
 */
const timeNumbers = [
  ['excel', /^([3-9]|[1-7]\d)\d{3}([.,]\d+)?$/],
  ['s', /^1\d{9}([.,]\d+)?$/],
  ['ms', /^1\d{12}([.,]\d+)?$/],
  ['us', /^1\d{15}([.,]\d+)?$/],
] as const;

/**
 * Produces a hint that a number column may hold timestamps, if its name and at least half of its numbers suggest that.
 */
export class TimeHint {
  private readonly isNamed: boolean;
  private first: (Sample & { readonly epochUnit: string }) | null = null;
  private times = 0;
  private others = 0;

  constructor(header: string) {
    this.isNamed = namesTime(header);
  }

  observe(field: Sample['field'], line: number): void {
    if (!this.isNamed) return;
    const text = trimmedText(field) ?? String(withoutSpelling(field));
    const [epochUnit] = timeNumbers.find(([, form]) => form.test(text)) ?? [];
    if (epochUnit !== undefined) {
      this.times += 1;
      this.first ??= { line, field, epochUnit };
      return;
    }
    // Do not count 0 as evidence against a time, because a spreadsheet's formula gives 0 for an empty date.
    if (text !== '0') this.others += 1;
  }

  notes(): readonly string[] {
    if (this.first === null || this.times < this.others) return [];
    const remedy = `make it a timestamp with --types and pass --epoch-unit ${this.first.epochUnit}`;
    return [`is a number, but ${cite(this.first)} may be a date; to store times, ${remedy}`];
  }
}
