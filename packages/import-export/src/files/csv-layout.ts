import { CliFailure, fail } from '@kimberlite/tooling';
import { dataIn, enclosedDataIn, filled, findHeader } from './csv-header.ts';
import { headerNotes } from './csv-header-notes.ts';
import { type CsvDialect, type CsvLine, csvLines, type EscapeStyle } from './csv-lines.ts';
import { dumpLines } from './dump-lines.ts';
import { quoted } from './field.ts';
import { headerLinesMax } from './limits.ts';

/** The flags that describe a CSV file. Each overrides what would be detected. */
export interface CsvFlags {
  readonly delimiter?: string;
  readonly quotes?: boolean;
  readonly escapes?: EscapeStyle;
  readonly header?: boolean;
  readonly headerLine?: number;
  readonly firstLine?: number;
  readonly lastLine?: number;
  readonly allowShortRows?: boolean;
  readonly keepSpaces?: boolean;
  readonly keepApostrophes?: boolean;
  readonly keepEmptyRows?: boolean;
}

export interface CsvLayout extends CsvDialect {
  /** Null with --no-header. */
  readonly header: CsvLine | null;
  /** The line at which parsing starts. */
  readonly from: number;
  /** What was guessed about the header. */
  readonly notes: readonly string[];
  /** The number of values in a row. */
  readonly width: number;
  /** True if the file quotes only some values, so that quotes mark a value as text. */
  readonly quotesMarkText: boolean;
  /** True if `""` is empty text. It is null in a file that quotes everything, including its header. */
  readonly hasEmptyText: boolean;
}

/**
 * The delimiters to try, in order of preference. The comma is last, because it is the most likely to be part of a
 * value.
 */
const delimiters = ['\t', ';', '|', ','];

/** The parser of a dialect. */
export const parserOf = ({ escapes }: CsvDialect): typeof csvLines => (escapes === 'none' ? csvLines : dumpLines);

async function sampleLines(sample: string, dialect: CsvDialect, firstLine: number): Promise<readonly CsvLine[]> {
  const lines: CsvLine[] = [];
  // Parse the sample in pieces so that parsing can stop early. The parser is slow on records of unequal width.
  const pieces = sample.match(/.{1,2048}/gsu) ?? [];
  try {
    for await (const group of parserOf(dialect)(pieces, dialect, firstLine)) {
      const early = group.filter(({ line }) => line < firstLine + headerLinesMax);
      lines.push(...early);
      if (early.length < group.length) break;
    }
  } catch (error) {
    // The sample may end inside a value, or the delimiter may be wrong. Reading the file reports real errors.
    if (!(error instanceof CliFailure)) throw error;
  }
  return lines;
}

interface Shape {
  readonly delimiter: string;
  readonly lines: readonly CsvLine[];
  /** The most common number of values, and how many lines such records cover. */
  readonly width: number;
  readonly count: number;
}

function shapeOf(delimiter: string, lines: readonly CsvLine[]): Shape {
  const counts = new Map<number, number>();
  for (const line of lines) {
    // Weight each record by the lines that it spans. A wrong delimiter splits a record with a quoted line break into
    // several records, and would win if records were counted.
    const covered = line.values.join('').split(/\r\n|\n|\r/).length;
    if (filled(line) > 0) counts.set(line.values.length, (counts.get(line.values.length) ?? 0) + covered);
  }
  const [width = 0, count = 0] = [...counts].sort((a, b) => b[1] - a[1] || b[0] - a[0])[0] ?? [];
  return { delimiter, lines, width, count };
}

/**
 * Chooses the delimiter that splits the most lines into equally many values. If every delimiter leaves most lines
 * whole, prefers one that splits the first line, because the file may be a table with many short rows.
 */
function bestShape(shapes: readonly Shape[]): Shape | undefined {
  const split = shapes.filter(({ width }) => width > 1).sort((a, b) => b.count - a.count || b.width - a.width);
  const splitsFirst = ({ lines }: Shape): boolean => (lines.find((line) => filled(line) > 0)?.values.length ?? 0) > 1;
  return split[0] ?? shapes.find(splitsFirst) ?? shapes.at(-1);
}

function checkedHeader(shape: Shape, { headerLine, escapes = 'none' }: CsvFlags, columns: readonly string[]): CsvLine {
  // In a database dump the header is the first line, because a dump has no title.
  const isFirst = headerLine !== undefined || escapes !== 'none';
  const header = isFirst ? shape.lines[0] : findHeader(shape.lines, shape.width, columns);
  if (header === undefined || filled(header) === 0) {
    const where = headerLine === undefined ? `in the first ${headerLinesMax} lines` : `on line ${headerLine}`;
    const fix = 'Give its line with --header-line. If quotes are ordinary characters in this file, pass --no-quotes.';
    throw fail('NoHeader', `There is no readable header ${where}.`, fix);
  }
  const data = headerLine === undefined ? (dataIn(header) ?? enclosedDataIn(header, shape.lines)) : undefined;
  if (data === undefined) return header;
  throw fail(
    'AmbiguousHeader',
    `Line ${header.line} should name the columns, but ${quoted(data)} looks like a value.`,
    'Give the line of the column names with --header-line, or pass --no-header if there is none.',
  );
}

/** Finds the delimiter and the header from the start of a file. `columns` are those of the table, if it exists. */
export async function detectLayout(sample: string, flags: CsvFlags, columns: readonly string[]): Promise<CsvLayout> {
  const quotes = flags.quotes !== false;
  const { escapes = 'none', keepSpaces = false } = flags;
  const declared = /^"?sep=([^\r\n"])"?[,;\t]*[\r\n]/i.exec(sample)?.[1];
  const given = flags.delimiter ?? declared;
  const hasHeader = flags.header !== false;
  const from = (hasHeader ? flags.headerLine : flags.firstLine) ?? (declared === undefined ? 1 : 2);
  const shapes: Shape[] = [];
  for (const delimiter of given === undefined ? delimiters : [given]) {
    shapes.push(shapeOf(delimiter, await sampleLines(sample, { delimiter, quotes, escapes, keepSpaces }, from)));
  }
  // For a database dump, accept a delimiter only if it splits all lines into equally many values, and otherwise assume
  // tabs, the databases' default. Commas in a dump of one column thus stay part of the text.
  const isEven = ({ lines, width }: Shape): boolean =>
    width > 1 && lines.every((line) => line.values.length === width || filled(line) === 0);
  const shape = (escapes === 'none' ? bestShape(shapes) : (shapes.find(isEven) ?? shapes[0])) ?? shapeOf(',', []);
  const header = hasHeader ? checkedHeader(shape, flags, columns) : null;
  const rows = shape.lines.filter(({ line }) => line > (header?.line ?? 0));
  const hasBare = ({ values, quoted }: CsvLine): boolean => values.some((value, i) => value !== '' && !quoted?.[i]);
  // Quotes mark a value as text only if the file also has unquoted values. With a single column, all rows may be quoted
  // text, so check whether the header is unquoted instead.
  const quotesMarkText = header !== null && header.values.length === 1 ? hasBare(header) : rows.some(hasBare);
  const hasEmptyText = quotesMarkText || (header !== null && hasBare(header));
  const width = header?.values.length ?? shape.width;
  const notes = header === null || flags.headerLine !== undefined ? [] : headerNotes(header, shape.lines, columns);
  const dialect = { delimiter: shape.delimiter, quotes, escapes, keepSpaces };
  return { header, from: header?.line ?? from, notes, width, quotesMarkText, hasEmptyText, ...dialect };
}
