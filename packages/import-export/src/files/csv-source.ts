import { counted, fail } from '@kimberlite/tooling';
import { looksLikeData } from './csv-header.ts';
import { type CsvFlags, type CsvLayout, parserOf } from './csv-layout.ts';
import type { CsvLine } from './csv-lines.ts';
import { restoreText } from './csv-text.ts';
import { Bare, type Field, type FileRecord, quoted, type RecordSource, type TextChange } from './field.ts';
import { checkTotals, closingRowsMax } from './totals.ts';

/** How many leading rows are examined to detect a row of units, such as `kg`, above columns of numbers. */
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

function recordOf({ line, values, quoted, padded }: CsvLine, layout: CsvLayout, flags: CsvFlags): FileRecord {
  const { width, delimiter, quotesMarkText, hasEmptyText, keepSpaces } = layout;
  const fields: Field[] = [];
  let changes: TextChange[] | undefined;
  for (let place = 0; place < width; place++) {
    const trimmed = values[place] ?? '';
    const written = padded?.[place] ?? trimmed;
    const value = keepSpaces ? written : trimmed;
    const text = flags.keepApostrophes === true ? value : restoreText(value);
    if (value !== written) (changes ??= []).push({ place, removed: 'spaces', written });
    if (text !== value) (changes ??= []).push({ place, removed: 'apostrophe', written });
    const isQuoted = quoted?.[place] === true;
    // A value that contains the delimiter has to be quoted, so its quotes say nothing about its type.
    const isText = isQuoted && ((quotesMarkText && !value.includes(delimiter)) || value !== value.trim());
    if (value === '') fields.push(isQuoted && hasEmptyText ? '' : null);
    else fields.push(isText || text !== value ? text : new Bare(trimmed, value));
  }
  return { line, fields, changes };
}

/**
 * Refuses a file whose first row holds units. Such a row has words above columns of numbers, and no number of its own.
 */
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

/** Finds the lines that are skipped although they may be rows, and the rows that may be headers. */
class LineNotes {
  private readonly layout: CsvLayout;
  private emptyRows = 0;
  private firstEmpty = 0;
  /** The number of empty lines since the latest row. They count as skipped rows only if another row follows. */
  private emptyLines = 0;
  private repeatedHeader = 0;

  constructor(layout: CsvLayout) {
    this.layout = layout;
  }

  observe({ line, values }: CsvLine, isRow: boolean): void {
    const { width, header } = this.layout;
    if (isRow) {
      this.emptyRows += this.emptyLines;
      this.emptyLines = 0;
      if (header?.values.every((name, i) => name === values[i]) === true) this.repeatedHeader ||= line;
    } else if (values.length === width) {
      this.firstEmpty ||= line;
      if (width === 1) this.emptyLines += 1;
      else this.emptyRows += 1;
    }
  }

  notes(): readonly string[] {
    const { emptyRows, firstEmpty, repeatedHeader } = this;
    const empty = `Skipped ${counted(emptyRows, 'row')} without values, such as line ${firstEmpty}; --keep-empty-rows imports them.`;
    const repeated = `Line ${repeatedHeader} repeats the header and is read as a row; remove it, or pass --last-line ${repeatedHeader - 1}.`;
    return [...(emptyRows > 0 ? [empty] : []), ...(repeatedHeader > 0 ? [repeated] : [])];
  }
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
  const isInRange = ({ line }: CsvLine): boolean => line !== header?.line && line >= firstLine && line <= lastLine;
  const isEmptyRow = ({ values, quoted, padded }: CsvLine): boolean =>
    (values.length === width &&
      (isDump || flags.keepEmptyRows === true || (layout.keepSpaces && padded !== undefined))) ||
    (layout.quotesMarkText && quoted !== null);
  const isRow = (line: CsvLine): boolean =>
    (!isBlank(line) || isEmptyRow(line)) &&
    !(width > 1 && line.values.length === 1 && /^(```|\x1a)$/.test(line.values[0] ?? ''));
  async function* rows(lineNotes?: LineNotes): AsyncGenerator<readonly CsvLine[]> {
    for await (const group of parserOf(layout)(text(), layout, layout.from)) {
      const lines = group.filter(isInRange);
      if (lineNotes !== undefined) for (const line of lines) lineNotes.observe(line, isRow(line));
      yield lines.filter(isRow);
      if ((group.at(-1)?.line ?? 0) >= lastLine) return;
    }
  }
  /** The notes for the user about skipped or doubtful lines. Null until the file has been read to its end once. */
  let notes: readonly string[] | null = null;
  async function* read(): AsyncGenerator<readonly FileRecord[]> {
    const lineNotes = notes === null ? new LineNotes(layout) : undefined;
    const first: CsvLine[] = [];
    let last: readonly CsvLine[] = [];
    for await (const lines of rows(lineNotes)) {
      if (!isDump && flags.firstLine === undefined && first.length < unitsSampleRows) {
        first.push(...lines.slice(0, unitsSampleRows));
        refuseUnits(first);
      }
      for (const [i, line] of lines.entries()) checkWidth(line, layout, needed, lines[i - 1] ?? last.at(-1));
      last = [...last, ...lines.slice(-closingRowsMax)].slice(-closingRowsMax);
      yield lines.map((line) =>
        line.fields === undefined ? recordOf(line, layout, flags) : { line: line.line, fields: line.fields },
      );
    }
    if (lineNotes === undefined) return;
    const mayHaveTotals = !isDump && flags.lastLine === undefined;
    notes = [...lineNotes.notes(), ...(mayHaveTotals ? await checkTotals(last, layout.quotesMarkText, rows) : [])];
  }
  return { headers, delimiter, read, notes: () => [...layout.notes, ...(notes ?? [])] };
}
