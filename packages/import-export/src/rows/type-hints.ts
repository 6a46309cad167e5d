import { Bare, quoted, trimmedText, withoutSpelling } from '../files/field.ts';
import { type DecimalMark, looksLikeCode, plainNumber } from '../values/numbers.ts';
import type { Sample } from './value-failure.ts';

// Notes on inferred columns that may be meant as another type. They never change what is stored.

const unit = /^[$€£¥₹]\s*|\s*[$€£¥₹%]$/;
const isNumber = (text: string): boolean => plainNumber(text, '.') !== null || plainNumber(text, ',') !== null;

/** For a text column whose first value resembles a number. */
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

const timeName = /date|time|born|birth|created|updated|datum|[_ ](at|on)$|^ts$/i;
/** Spreadsheet days from 1927 to 2064, or seconds, milliseconds or microseconds from 2001 to 2033. */
const timeNumber = /^([1-5]\d{4}|1\d{9}(\d{3}){0,2})([.,]\d+)?$/;

/** For a number column whose name and first value suggest a time. */
export function timeHint(header: string, { field }: Sample): readonly string[] {
  const isLikely = timeName.test(header) && timeNumber.test(trimmedText(field) ?? String(withoutSpelling(field)));
  return isLikely ? ['is a number; to store times, make it a timestamp with --types and pass --epoch-unit'] : [];
}
