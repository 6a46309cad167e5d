import { fail } from '@kimberlite/tooling';
import { type CsvFlags, detectLayout } from './csv-layout.ts';
import { csvSource } from './csv-source.ts';
import { decode, detectEncoding } from './encoding.ts';
import type { RecordSource } from './field.ts';
import type { Input } from './input.ts';
import { jsonSource } from './json-source.ts';
import { fileColumnsMax } from './limits.ts';

export const fileFormats = ['csv', 'tsv', 'json', 'jsonl'] as const;

export interface FileFlags extends CsvFlags {
  readonly format?: (typeof fileFormats)[number];
  readonly encoding?: string;
}

/** Characters from which the format, delimiter and header are detected. Holds a header and the largest row. */
const sampleLength = 524_288;

const delimiterNames: Readonly<Record<string, string>> = { ',': 'commas', ';': 'semicolons', '\t': 'tabs' };

const kindNames = { none: 'CSV', postgres: 'PostgreSQL text', mysql: 'MySQL text' };

async function sampleOf(text: AsyncIterable<string>): Promise<string> {
  let sample = '';
  for await (const chunk of text) {
    sample += chunk;
    if (sample.length >= sampleLength) break;
  }
  return sample;
}

/**
 * Whether to read the file as JSON. Without flags the content decides, because pipes have no name and `.txt` says
 * nothing. A JSON file name counts too, so that invalid content gets a JSON error.
 */
function isJson(sample: string, path: string | null, { format, delimiter, escapes }: FileFlags): boolean {
  if (format !== undefined) return format.startsWith('json');
  if (delimiter !== undefined || escapes !== undefined) return false;
  return /^\s*(\{\s*["}]|\[\s*[{[\]])/.test(sample) || /\.(jsonl?|ndjson)$/i.test(path ?? '');
}

const withNotes = (source: RecordSource, notes: readonly string[]): RecordSource => ({
  ...source,
  notes: () => [...notes, ...source.notes()],
});

/** Detects a file's encoding and format. The table's `columns` help to find a CSV header, or stand in for it. */
export async function openRecords(
  input: Input,
  flags: FileFlags,
  columns: readonly string[],
): Promise<{ readonly source: RecordSource; readonly description: string }> {
  const { encoding, notes } = await detectEncoding(input, flags.encoding);
  const text = (): AsyncIterable<string> => decode(input.chunks(), encoding);
  const sample = await sampleOf(text());
  if (sample.trim() === '') throw fail('EmptyFile', 'The file is empty.', 'Check the program that wrote it.');
  if (isJson(sample, input.path, flags)) {
    const hasRange = flags.firstLine !== undefined || flags.lastLine !== undefined;
    const ignored = hasRange ? ['All rows are read, because --first-line and --last-line apply only to CSV.'] : [];
    const source = withNotes(jsonSource(text, flags.format !== undefined), [...notes, ...ignored]);
    return { source, description: `JSON in ${encoding}` };
  }
  const layout = await detectLayout(sample, flags.format === 'tsv' ? { delimiter: '\t', ...flags } : flags, columns);
  const { delimiter, header, width } = layout;
  if (width > fileColumnsMax) {
    throw fail('TooManyColumns', `The file has ${width} columns; at most ${fileColumnsMax} can be read.`);
  }
  const separator = delimiterNames[delimiter] ?? JSON.stringify(delimiter);
  const where = header === null ? 'no header' : `header on line ${header.line}`;
  return {
    source: withNotes(csvSource(text, layout, flags, columns), notes),
    description: `${kindNames[layout.escapes]} in ${encoding}, separated by ${separator}, ${where}`,
  };
}
