import { finished } from 'node:stream/promises';
import { type CliFailure, fail } from '@kimberlite/tooling';
import { CsvError, parse } from 'csv-parse';
import type { Field } from './field.ts';
import { recordBytesMax } from './limits.ts';

/** One CSV record, before headers and types apply. */
export interface CsvLine {
  /** The line on which it starts. A quoted value may continue on further lines. */
  readonly line: number;
  /** Unquoted values are trimmed. */
  readonly values: readonly string[];
  /** Which values were quoted; null if none was. */
  readonly quoted: readonly boolean[] | null;
  /** The values with the spaces around the unquoted ones. Absent if there are no such spaces. */
  readonly padded?: readonly string[] | undefined;
  /**
   * The decoded values, set only for a database dump. They are used as they are: a dump has its own marker for null,
   * and its text needs no trimming or removal of spreadsheet apostrophes.
   */
  readonly fields?: readonly Field[];
}

const lineEnds = /\r\n|\n|\r/g;

/** Drops the first `count` lines. They are not parsed, because a title may contain a stray quote. */
export async function* afterLines(
  text: AsyncIterable<string> | Iterable<string>,
  count: number,
): AsyncGenerator<string> {
  let left = count;
  let endedInCr = false;
  for await (const chunk of text) {
    let at: number = endedInCr && chunk.startsWith('\n') ? 1 : 0;
    for (const match of left === 0 ? [] : chunk.matchAll(lineEnds)) {
      if (match.index < at) continue;
      at = match.index + match[0].length;
      if (--left === 0) break;
    }
    endedInCr = at === chunk.length && chunk.endsWith('\r');
    if (left === 0) yield chunk.slice(at);
  }
}

export const unclosedQuote = (line: number): CliFailure =>
  fail(
    'NotCsv',
    `Line ${line} opens a quote that is not closed at the end of a value.`,
    'Close it, and double any quote inside the value. If quotes are ordinary characters in this file, pass --no-quotes.',
  );

/** The index of the quote that closes the one at `from`. */
function closingQuote(raw: string, from: number): number {
  let at = raw.indexOf('"', from + 1);
  while (at !== -1 && raw[at + 1] === '"') at = raw.indexOf('"', at + 2);
  return at === -1 ? raw.length : at;
}

function withoutLineEnd(text: string): string {
  const rest = text.endsWith('\n') ? text.slice(0, -1) : text;
  return rest.endsWith('\r') ? rest.slice(0, -1) : rest;
}

/** An unquoted value as written. The parser's source text has U+FFFD in place of a no-break space that it trimmed. */
function withSpaces(source: string, parsed: string): string {
  const [text, rest] = [withoutLineEnd(source), withoutLineEnd(parsed)];
  return text.length === rest.length
    ? rest
    : text.slice(0, text.length - rest.length).replaceAll('\ufffd', '\u00a0') + rest;
}

/**
 * Finds the quoted values of a record in its source text. The parser reports quoting only through a callback for each
 * value, which is several times slower.
 */
function withQuoting(line: number, record: readonly string[], raw: string, dialect: CsvDialect): CsvLine {
  const { delimiter, keepSpaces } = dialect;
  const endOfValue = (from: number): number => {
    const at = raw.indexOf(delimiter, from);
    return at === -1 ? raw.length : at;
  };
  const quoted: boolean[] = [];
  const padded: string[] = [];
  let at = 0;
  const values = record.map((value, i) => {
    const end = endOfValue(at);
    const from = at;
    const start = keepSpaces ? at : at + raw.slice(at, end).search(/[^\s\ufffd]|$/);
    if (raw[start] !== '"') {
      quoted.push(false);
      at = end + 1;
      padded[i] = withSpaces(raw.slice(from, end), value);
      return value.trim();
    }
    const close = closingQuote(raw, start);
    at = endOfValue(close) + 1;
    const isQuoted = raw.slice(close + 1, at - 1).trim() === '';
    quoted.push(isQuoted);
    if (isQuoted) return raw.slice(start + 1, close).replaceAll('""', '"');
    // A value with text after its closing quote, such as `"Weird" Al`, is plain text. If it spans lines, an unclosed
    // quote has swallowed other rows.
    if (/[\r\n]/.test(value)) throw unclosedQuote(line);
    padded[i] = withSpaces(raw.slice(from, at - 1), raw.slice(start, at - 1));
    return raw.slice(start, at - 1).trimEnd();
  });
  const isPadded = padded.some((text, i) => text !== values[i]);
  return { line, values, quoted, padded: isPadded ? values.map((value, i) => padded[i] ?? value) : undefined };
}

function withoutQuoting(line: number, record: readonly string[], raw: string, { delimiter }: CsvDialect): CsvLine {
  const values = record.map((value) => value.trim());
  const length = values.reduce((sum, value) => sum + value.length + 1, -1);
  if (withoutLineEnd(raw).length === length) return { line, values, quoted: null, padded: undefined };
  const padded = raw.split(delimiter).map((source, i) => withSpaces(source, record[i] ?? ''));
  return { line, values, quoted: null, padded };
}

function parseFailure(error: unknown, line: number): unknown {
  if (!(error instanceof CsvError)) return error;
  if (error.code === 'CSV_QUOTE_NOT_CLOSED') return unclosedQuote(line);
  if (error.code !== 'CSV_MAX_RECORD_SIZE') return fail('NotCsv', `Line ${line} is not valid CSV: ${error.message}`);
  return rowTooLarge(line);
}

export function rowTooLarge(line: number): CliFailure {
  const fix = 'Check that line for a quote that is not closed.';
  return fail('RowTooLarge', `The row on line ${line} is longer than ${recordBytesMax} bytes.`, fix);
}

export const escapeStyles = ['postgres', 'mysql', 'none'] as const;
export type EscapeStyle = (typeof escapeStyles)[number];

export interface CsvDialect {
  readonly delimiter: string;
  /** False if quotes are ordinary characters. */
  readonly quotes: boolean;
  /** The database whose backslash escapes the file has. */
  readonly escapes: EscapeStyle;
  /** True if spaces around an unquoted value belong to it. */
  readonly keepSpaces: boolean;
}

/** Parses CSV text from `firstLine` on. Records before a syntax error are yielded before it is thrown. */
export async function* csvLines(
  text: AsyncIterable<string> | Iterable<string>,
  dialect: CsvDialect,
  firstLine = 1,
): AsyncGenerator<readonly CsvLine[]> {
  const { delimiter, quotes, keepSpaces } = dialect;
  const parser = parse({
    delimiter,
    quote: quotes ? '"' : false,
    record_delimiter: ['\r\n', '\n', '\r'],
    raw: true,
    ltrim: !keepSpaces,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: recordBytesMax,
  });
  const parsed: { readonly record: string[]; readonly raw: string }[] = [];
  parser.on('data', (record: (typeof parsed)[number]) => parsed.push(record));
  const ended = finished(parser).catch((error: unknown) => error);
  let line = firstLine;
  function* take(error: unknown): Generator<readonly CsvLine[]> {
    const lines: CsvLine[] = [];
    try {
      for (const { record, raw } of parsed.splice(0)) {
        const hasQuotes = quotes && raw.includes('"');
        lines.push((hasQuotes ? withQuoting : withoutQuoting)(line, record, raw, dialect));
        line += 1 + (hasQuotes ? (raw.trimEnd().match(lineEnds)?.length ?? 0) : 0);
      }
    } finally {
      yield lines;
    }
    if (error !== undefined && error !== null) throw parseFailure(error, line);
  }
  try {
    // Start the flow now, so that each write emits its records before it completes.
    await new Promise((resolve) => parser.once('resume', resolve));
    for await (const chunk of afterLines(text, firstLine - 1)) {
      yield* take(await new Promise((resolve) => parser.write(chunk, resolve)));
    }
    parser.end();
    yield* take(await ended);
  } finally {
    parser.destroy();
  }
}
