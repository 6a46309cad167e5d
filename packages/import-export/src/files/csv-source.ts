import { fail } from '@kimberlite/tooling';
import { looksLikeData } from './csv-header.ts';
import { type CsvFlags, type CsvLayout, parserOf } from './csv-layout.ts';
import type { CsvLine } from './csv-lines.ts';
import { restoreText } from './csv-text.ts';
import { Bare, type Field, type FileRecord, quoted, type RecordSource } from './field.ts';
import { isTotalsLabel } from './totals.ts';

/** Rows that show whether a column holds numbers. */
const unitsSampleRows = 20;

const isBlank = ({ values }: CsvLine): boolean => values.every((value) => value === '');

function checkWidth(
  { line, values }: CsvLine,
  { width, delimiter, escapes }: CsvLayout,
  needed: number,
  above?: CsvLine,
): void {
  const isLong = values.length > width && values.slice(width).some((value) => value !== '');
  if (!isLong && values.length >= needed) return;
  const fix = isLong
    ? `Quote values that contain ${quoted(delimiter)}. If that is not the separator, pass --delimiter.`
    : `Pass --allow-short-rows to leave the rest empty, or --last-line ${line - 1} if the rows end before it.`;
  const count = `${values.length} ${values.length === 1 ? 'value' : 'values'}`;
  const mayBeDump =
    escapes === 'none' && [...values, ...(above?.values ?? [])].some((value) => /\\$|^\\\.$|\\"/.test(value));
  const orDump = mayBeDump ? '\nIf the file is a database dump, pass --escapes postgres or --escapes mysql.' : '';
  throw fail('NotCsv', `Line ${line} has ${count}, but the file has ${width} columns.`, fix + orDump);
}

function fieldsOf({ values, quoted }: CsvLine, { width, delimiter, quotesMarkText, hasEmptyText }: CsvLayout): Field[] {
  const fields: Field[] = [];
  for (let i = 0; i < width; i++) {
    const value = values[i] ?? '';
    const text = restoreText(value);
    const isQuoted = quoted?.[i] === true;
    // A value that contains the delimiter has to be quoted, so its quotes say nothing about its type.
    const isText = isQuoted && ((quotesMarkText && !value.includes(delimiter)) || value !== value.trim());
    if (value === '') fields.push(isQuoted && hasEmptyText ? '' : null);
    else fields.push(isText || text !== value ? text : new Bare(value));
  }
  return fields;
}

/** A row of units has words above columns of numbers, and no number of its own. */
function refuseUnits([first, ...others]: readonly CsvLine[]): void {
  if (first === undefined || others.length < 2 || first.values.some(looksLikeData)) return;
  const isAboveNumbers = (value: string, i: number): boolean =>
    value !== '' &&
    first.quoted?.[i] !== true &&
    others.some(({ values, quoted }) => looksLikeData(values[i] ?? '') && quoted?.[i] !== true) &&
    others.every(({ values }) => values[i] === '' || looksLikeData(values[i] ?? ''));
  const unit = first.values.find(isAboveNumbers);
  if (unit === undefined) return;
  throw fail(
    'AmbiguousRow',
    `Line ${first.line} looks like units or a second header: it has ${quoted(unit)} above a column of numbers.`,
    `Pass --first-line ${others[0]?.line} to skip it, --first-line ${first.line} to import it, or --header-line ${first.line} if it names the columns.`,
  );
}

function refuseTotals(last: CsvLine | undefined, { quotesMarkText }: CsvLayout): void {
  const at = last?.values.findIndex((value) => value !== '') ?? -1;
  const label = last?.values[at] ?? '';
  if (last === undefined || !isTotalsLabel(label) || !last.values.some(looksLikeData)) return;
  if (quotesMarkText && last.quoted?.[at] === true) return;
  throw fail(
    'AmbiguousRow',
    `Line ${last.line} looks like a row of totals: it starts with ${quoted(label)}.`,
    `Pass --last-line ${last.line - 1} to skip it, or --last-line ${last.line} to import it.`,
  );
}

/** The rows of a CSV file. `names` are the column names of a file without a header. */
export function csvSource(
  text: () => AsyncIterable<string>,
  layout: CsvLayout,
  flags: CsvFlags,
  names: readonly string[],
): RecordSource {
  const { header, width, delimiter } = layout;
  const headers = header?.values.map(restoreText) ?? Array.from({ length: width }, (_, i) => names[i] ?? '');
  const needed = flags.allowShortRows === true ? 0 : headers.findLastIndex((name) => name !== '' || !header) + 1;
  const { firstLine = 1, lastLine = Infinity } = flags;
  // A dump has no rows of units or totals, and a row of empty values is data.
  const isDump = layout.escapes !== 'none';
  const isRow = (line: CsvLine): boolean =>
    line.line !== header?.line &&
    line.line >= firstLine &&
    line.line <= lastLine &&
    (!isBlank(line) || (isDump ? line.values.length === width : layout.quotesMarkText && line.quoted !== null)) &&
    !(width > 1 && line.values.length === 1 && /^(```|\x1a)$/.test(line.values[0] ?? ''));
  async function* read(): AsyncGenerator<readonly FileRecord[]> {
    const first: CsvLine[] = [];
    let last: CsvLine | undefined;
    for await (const group of parserOf(layout)(text(), layout, header?.line ?? firstLine)) {
      const lines = group.filter(isRow);
      if (!isDump && flags.firstLine === undefined && first.length < unitsSampleRows) {
        first.push(...lines.slice(0, unitsSampleRows));
        refuseUnits(first);
      }
      for (const line of lines) {
        checkWidth(line, layout, needed, last);
        last = line;
      }
      yield lines.map((line) => ({ line: line.line, fields: line.fields ?? fieldsOf(line, layout) }));
      if ((group.at(-1)?.line ?? 0) >= lastLine) return;
    }
    if (!isDump && flags.lastLine === undefined) refuseTotals(last, layout);
  }
  return { headers, delimiter, read };
}
