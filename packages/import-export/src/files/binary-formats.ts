import { fail } from '@kimberlite/tooling';

type Format = readonly [start: RegExp, what: string, fix: string];

const saveAsCsv = 'Save or export the table as CSV, and import that file.';
const extract = 'Extract the file from it, and import that.';
const copyTable = 'Load it into a database, and export each table as CSV, or as text for --escapes.';
const pipe = (program: string): string => `Unpack it while importing: ${program} FILE | kimberlite import - …`;
const compressed = (start: RegExp, name: string, program: string): Format => [
  start,
  `compressed with ${name}`,
  pipe(program),
];

/** The first bytes, as Latin-1, of formats that are easily mistaken for importable ones. */
const formats: readonly Format[] = [
  [/^PK\x03\x04.{26}[^\0]{1,200}?\.(csv|tsv|txt|jsonl?|ndjson)/is, 'a compressed ZIP archive', pipe('unzip -p')],
  [/^PK\x03\x04/, 'a spreadsheet or a compressed ZIP archive', `${saveAsCsv} Extract an archive first.`],
  [/^\xd0\xcf\x11\xe0/, 'an Excel 97 workbook', saveAsCsv],
  [/^PAR1\x15/, 'a Parquet file', saveAsCsv],
  [/^SQLite format 3\0/, 'a SQLite database', saveAsCsv],
  [/^%PDF-/, 'a PDF document', saveAsCsv],
  [/^\s*<(\?xml|!doctype html|html)/i, 'an XML or HTML document', saveAsCsv],
  [/^PGDMP\x01/, 'a pg_dump archive', copyTable],
  [/^(--\r?\n|\/\*M?!.*\r?\n)?-- (PostgreSQL database|MySQL|MariaDB) dump/, 'a dump of SQL statements', copyTable],
  compressed(/^\x1f\x8b/, 'gzip', 'gzip -dc'),
  compressed(/^\x1f\x9d/, 'compress', 'gzip -dc'),
  compressed(/^BZh[1-9](1AY&SY|\x17rE8P\x90)/, 'bzip2', 'bzip2 -dc'),
  compressed(/^\xfd7zXZ\0/, 'xz', 'xz -dc'),
  compressed(/^\x5d\0\0/, 'lzma', 'xz -dc'),
  compressed(/^LZIP\x01/, 'lzip', 'lzip -dc'),
  compressed(/^(\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18)/, 'zstd', 'zstd -dc'),
  compressed(/^(\x04\x22\x4d\x18|\x02\x21\x4c\x18)/, 'lz4', 'lz4 -dc'),
  [/^\xff\x06\0\0sNaPpY/, 'compressed with Snappy', 'Unpack it, and import the result.'],
  [/^7z\xbc\xaf\x27\x1c/, 'a compressed 7-Zip archive', extract],
  [/^Rar!\x1a\x07/, 'a compressed RAR archive', extract],
  [/^.{257}ustar(\0| {2}\0)/s, 'a tar archive', pipe('tar -xOf')],
];

/**
 * How many leading bytes are needed to recognize any format in `formats`. The signature of tar lies furthest into the
 * file.
 */
export const signatureBytes = 512;

/** Passes the bytes of a file on, unless they start like a format that cannot be imported. */
export async function* refusingBinary(
  chunks: AsyncIterable<Uint8Array | string>,
): AsyncGenerator<Uint8Array, undefined> {
  let start = '';
  for await (const chunk of chunks) {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
    if (start.length < signatureBytes) {
      start += Buffer.from(bytes.subarray(0, signatureBytes)).toString('latin1');
      const format = formats.find(([pattern]) => pattern.test(start));
      if (format !== undefined) throw fail('NotText', `The file is ${format[1]}.`, format[2]);
    }
    yield bytes;
  }
  return undefined;
}
