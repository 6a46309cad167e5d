import { counted } from '@kimberlite/tooling';
import { filled, hasKnownNames, isYear } from './csv-header.ts';
import type { CsvLine } from './csv-lines.ts';
import { quoted } from './field.ts';

/** The kind of a value that is not a plain word, such as `a-999` for `AB-123`. Null for a word. */
function formOf(value: string): string | null {
  if (isYear(value)) return 'year';
  if (/^(true|false)$/i.test(value)) return 'truth';
  if (/^[^\s@]+@[^\s@]+$/.test(value)) return 'address';
  if (/^https?:\/\//.test(value)) return 'link';
  if (/^[\da-f-]{24,}$/i.test(value)) return 'hexadecimal';
  return /\d/.test(value) ? value.replaceAll(/\p{L}+/gu, 'a').replaceAll(/\d/g, '9') : null;
}

const columnAt = (rows: readonly CsvLine[], place: number): readonly string[] =>
  rows.map(({ values }) => values[place] ?? '').filter((value) => value !== '');

/**
 * Finds a value of the supposed header which suggests that the line is really a data row: it occurs again in its
 * column, or has the form of most values there.
 */
function rowLikeName({ values: names }: CsvLine, rows: readonly CsvLine[]): string | undefined {
  return names.find((name, i) => {
    const column = columnAt(rows, i);
    const form = formOf(name);
    return (
      column.includes(name) ||
      (form !== null && column.filter((value) => formOf(value) === form).length * 2 > column.length)
    );
  });
}

const isCapitalized = (value: string): boolean => /^\p{Lu}/u.test(value);

/**
 * Returns the header's first name if the header cannot be told from a data row: the header and all rows hold only
 * words, capitalized alike in each column.
 */
function indistinctName({ values: names }: CsvLine, rows: readonly CsvLine[]): string | undefined {
  const isWord = (value: string): boolean => /^\p{L}{2}/u.test(value) && formOf(value) === null;
  const blendsIn = (name: string, i: number): boolean => {
    const column = columnAt(rows, i);
    return [name, ...column].every(isWord) && column.some((value) => isCapitalized(value) === isCapitalized(name));
  };
  return names.every(blendsIn) ? names[0] : undefined;
}

/**
 * Reports the lines that a detected header leaves out, and signs that it is a row. `columns` are those of the table.
 */
export function headerNotes(header: CsvLine, lines: readonly CsvLine[], columns: readonly string[]): readonly string[] {
  const notes: string[] = [];
  const above = lines.filter((line) => line.line < header.line && filled(line) > 0);
  const [first] = above;
  if (first !== undefined) {
    const example = `${quoted(first.values.find((value) => value !== ''))} on line ${first.line}`;
    notes.push(
      `Skipped ${counted(above.length, 'line')} above the header, such as ${example}; --header-line or --no-header can change that.`,
    );
  }
  const rows = lines.filter(({ line }) => line > header.line);
  const name = hasKnownNames(header, columns) ? undefined : (rowLikeName(header, rows) ?? indistinctName(header, rows));
  if (name !== undefined) {
    notes.push(
      `Line ${header.line} is read as the header, although ${quoted(name)} resembles the values below it; pass --no-header if it is a row.`,
    );
  }
  return notes;
}
