import { isUtf8 } from 'node:buffer';
import { fail } from '@kimberlite/tooling';
import { afterLines, type CsvDialect, type CsvLine, rowTooLarge, unclosedQuote } from './csv-lines.ts';
import { Bare, type Field } from './field.ts';
import { recordBytesMax } from './limits.ts';

// The text formats of PostgreSQL's COPY and MySQL's SELECT INTO OUTFILE. Both escape with a backslash, and write null
// as \N.

const letters: Readonly<Record<'postgres' | 'mysql', Readonly<Record<string, string>>>> = {
  postgres: { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' },
  mysql: { 0: '\0', b: '\b', n: '\n', r: '\r', t: '\t', Z: '\x1a' },
};

const postgresEscape = /((?:\\[0-7]{1,3}|\\x[\da-fA-F]{1,2})+)|\\(.)/gs;

/** Decodes a run of octal and hexadecimal escapes. Each is one byte of UTF-8. */
function textOfBytes(run: string, line: number): string {
  const codes = run.split('\\').slice(1);
  const bytes = Buffer.from(codes.map((c) => (c[0] === 'x' ? Number.parseInt(c.slice(1), 16) : Number.parseInt(c, 8))));
  if (isUtf8(bytes)) return bytes.toString();
  throw fail('NotText', `Line ${line} has escaped bytes that are not UTF-8.`, 'Export the table in UTF-8.');
}

/** Splits text that arrives in pieces into records. */
class DumpReader {
  readonly lines: CsvLine[] = [];
  private readonly style: keyof typeof letters;
  private readonly delimiter: string;
  private readonly quotes: boolean;
  private line: number;
  /** The text of the record that is not complete yet. */
  private rest = '';
  /** Whether records end in CRLF, as the first one shows. MySQL does not escape a CR at the end of a value. */
  private endsInCrLf: boolean | undefined;
  private endLine: number | null = null;

  constructor({ escapes, delimiter, quotes }: CsvDialect, firstLine: number) {
    this.style = escapes === 'mysql' ? 'mysql' : 'postgres';
    this.delimiter = delimiter;
    // Recognize quotes only in a MySQL dump that is not tab-separated. MySQL's default format has none, but dumps with
    // other delimiters usually use ENCLOSED BY.
    this.quotes = quotes && escapes === 'mysql' && delimiter !== '\t';
    this.line = firstLine;
  }

  write(chunk: string): void {
    const text = this.rest + chunk;
    let from = 0;
    for (let next = this.record(text, 0); next !== -1; next = this.record(text, from)) from = next;
    this.rest = text.slice(from);
    if (this.rest.length > recordBytesMax) throw rowTooLarge(this.line);
  }

  end(): void {
    if (this.rest !== '') this.write('\n');
    if (this.rest === '') return;
    if (!this.rest.endsWith('\\\n')) throw unclosedQuote(this.line);
    throw fail('NotCsv', `The row on line ${this.line} ends in a backslash.`, 'Check whether the file is complete.');
  }

  /** Takes the record at `from`. Returns where the next one starts, or -1 if this one is not complete. */
  private record(text: string, from: number): number {
    const raws: string[] = [];
    let [start, isOpen, breaks] = [from, false, 0];
    for (let at = from; at < text.length; at++) {
      const char = text[at];
      if (char === '\\') breaks += text[++at] === '\n' ? 1 : 0;
      else if (char === '"' && this.quotes && (at === start || text[start] === '"')) isOpen = !isOpen;
      else if (isOpen) breaks += char === '\n' ? 1 : 0;
      else if (char === this.delimiter) {
        raws.push(text.slice(start, at));
        start = at + 1;
      } else if (char === '\n') {
        const hasCr = at > start && text[at - 1] === '\r';
        this.endsInCrLf ??= hasCr;
        raws.push(text.slice(start, hasCr && this.endsInCrLf ? at - 1 : at));
        this.take(raws);
        this.line += 1 + breaks;
        return at + 1;
      }
    }
    return -1;
  }

  private take(raws: readonly string[]): void {
    const { line, endLine } = this;
    const only = raws.length === 1 ? raws[0] : undefined;
    if (endLine !== null && only !== '') {
      const problem = `Line ${line} follows the end of the data, which "\\." marks on line ${endLine}.`;
      throw fail('NotCsv', problem, `Pass --last-line ${endLine - 1} to leave out the rest.`);
    }
    if (this.style === 'postgres' && only === '\\.') this.endLine = line;
    if (this.endLine !== null) return;
    const fields = raws.map((raw) => this.fieldOf(raw));
    const values = fields.map((field) => (field instanceof Bare ? field.text : String(field ?? '')));
    this.lines.push({ line, values, quoted: null, fields });
  }

  private fieldOf(raw: string): Field {
    if (raw === '\\N' || (this.quotes && raw === 'NULL')) return null;
    const isQuoted = this.quotes && raw.startsWith('"');
    if (isQuoted && !raw.endsWith('"')) throw unclosedQuote(this.line);
    const text = this.unescaped(isQuoted ? raw.slice(1, -1) : raw, isQuoted);
    // ENCLOSED BY without OPTIONALLY quotes numbers too, so quotes say nothing about the type.
    return text === '' || text !== text.trim() ? text : new Bare(text);
  }

  private unescaped(raw: string, isQuoted: boolean): string {
    const letter = (char: string): string => letters[this.style][char] ?? char;
    if (this.style === 'mysql') {
      return raw.replace(isQuoted ? /\\(.)|"(")/gs : /\\(.)/gs, (all) => letter(all.slice(1)));
    }
    return raw.replace(postgresEscape, (_, run: string | undefined, char: string) =>
      run === undefined ? letter(char) : textOfBytes(run, this.line),
    );
  }
}

/** Parses a dump from `firstLine` on. Records before a syntax error are yielded before it is thrown. */
export async function* dumpLines(
  text: AsyncIterable<string> | Iterable<string>,
  dialect: CsvDialect,
  firstLine = 1,
): AsyncGenerator<readonly CsvLine[]> {
  const reader = new DumpReader(dialect, firstLine);
  try {
    for await (const chunk of afterLines(text, firstLine - 1)) {
      reader.write(chunk);
      yield reader.lines.splice(0);
    }
    reader.end();
  } catch (error) {
    yield reader.lines.splice(0);
    throw error;
  }
  yield reader.lines.splice(0);
}
