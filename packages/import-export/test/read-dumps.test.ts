import { gzipSync } from 'node:zlib';
import { CliFailure } from '@kimberlite/tooling';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { dumpLines } from '../src/files/dump-lines.ts';
import { Bare } from '../src/files/field.ts';
import { read } from './read-file.ts';

const valuesOf = async (content: string, flags = '') => (await read(content, flags)).rows.map((row) => row['v']);

describe('a text dump', () => {
  const dump = 'id\tv\n1\ta\\nb\n2\tD:\\\\new\n3\t\\N\n';

  it.each<[string, string, unknown[]]>([
    ['postgres', dump, ['a\nb', 'D:\\new', null]],
    [
      'postgres',
      'id\tv\r\n1\t\\\\N\r\n2\t\r\n3\t "a" \r\n4\t\\303\\xa9\\v\r\n\\.\r\n\r\n',
      ['\\N', '', ' "a" ', 'é\v'],
    ],
    ['postgres', 'v\na,b\n\\N\nc\n', ['a,b', null, 'c']],
    ['postgres --types v=bytes', 'id\tv\n1\t\\\\x4869', ['SGk=']],
    ['mysql', 'id\tv\n1\ta\\\nb\\\tc\\0\\Z\r\n2\tNULL\n', ['a\nb\tc\0\x1a\r', 'NULL']],
    ['mysql', 'id,v\n1,"a,\\"b\\""\n2,NULL\n3,"NULL"\n4,\\N\n', ['a,"b"', null, 'NULL', null]],
    ['none', dump, ['a\\nb', 'D:\\\\new', '\\N']],
  ])('with --escapes %s reads %j', async (flags, content, values) => {
    expect(await valuesOf(content, `--escapes ${flags}`)).toEqual(values);
  });

  it('names --escapes when the flag is missing', async () => {
    await expect(read(dump)).rejects.toThrow('--escapes postgres');
    await expect(read('id\tv\n1\ta\\\nb\n2\tc\n')).rejects.toThrow('--escapes mysql');
    expect((await read('id\tv\n1\ta\\nb')).notes).toEqual([expect.stringContaining('--escapes')]);
    expect((await read('id\tv\n1\tC:\\new\n2\tC:\\dir')).notes).toEqual([]);
  });

  it.each([
    ['postgres', 'id\tv\n1\ta\n\\.\n2\tb', /Line 4 follows the end/],
    ['postgres', 'id\tv\n1\t\\377', /Line 2 .* not UTF-8/],
    ['mysql', 'id\tv\n1\ta\\\nb\n2\tc\\', /line 4 ends in a backslash/],
    ['mysql', 'id,v\n1,"a\n2,b\n', /Line 2 opens a quote/],
  ])('with --escapes %s refuses %j', async (style, content, message) => {
    await expect(read(content, `--escapes ${style}`)).rejects.toThrow(message);
  });

  const text = fc.string({ unit: fc.constantFrom(...'\\\t\n\r", N.0xé') });
  const styles = fc.constantFrom('postgres', 'mysql');
  async function parse(content: string, size: number, escapes: 'postgres' | 'mysql', delimiter = '\t') {
    const pieces = content.match(new RegExp(`.{1,${size}}`, 'gs')) ?? [];
    const rows = [];
    for await (const lines of dumpLines(pieces, { delimiter, quotes: true, escapes })) rows.push(...lines);
    return rows.map(({ fields }) => fields?.map((field) => (field instanceof Bare ? field.text : field)));
  }

  it('gives back any values, wherever the chunks end', async () => {
    const escaped = {
      postgres: (value: string) => JSON.stringify(value).slice(1, -1).replaceAll('\\"', '"'),
      mysql: (value: string) => value.replaceAll(/[\\\t\n]/g, '\\$&'),
    };
    const tables = fc.array(fc.array(fc.option(text), { minLength: 1 }));
    const property = fc.asyncProperty(tables, styles, fc.integer({ min: 1, max: 9 }), async (table, style, size) => {
      const rows = [['v'], ...table];
      const lines = rows.map(
        (row) => `${row.map((value) => (value === null ? '\\N' : escaped[style](value))).join('\t')}\n`,
      );
      expect(await parse(lines.join(''), size, style)).toEqual(rows);
    });
    await fc.assert(property, { seed: 20261226 });
  });

  it('reads any text alike in any chunks, or fails with a message', async () => {
    const property = fc.asyncProperty(text, styles, async (content, style) => {
      const outcome = (size: number) =>
        parse(content, size, style, ',').catch((error: unknown) =>
          error instanceof CliFailure ? error.message : Promise.reject(error),
        );
      expect(await outcome(1)).toEqual(await outcome(99));
    });
    await fc.assert(property, { seed: 20261226, numRuns: 500 });
  });
});

describe('Extended JSON', () => {
  it.each<[string, string, unknown]>([
    ['{"$oid":"000000000000000000000012"}', 'text', '000000000000000000000012'],
    ['{"$date":"1970-01-01T00:00:01.5Z"}', 'timestamp', 1_500_000],
    ['{"$date":{"$numberLong":"-1500"}}', 'timestamp', -1_500_000],
    ['{"$date":1500}', 'timestamp', 1_500_000],
    ['{"$numberInt":"7"}', 'int', 7],
    ['{"$numberLong":"9007199254740993"}', 'int', '9007199254740993'],
    ['{"$numberDecimal":"19.90"}', 'float', 19.9],
    ['{"$numberDecimal":"1.123456789012345678"}', 'text', '1.123456789012345678'],
    ['{"$numberDouble":"-Infinity"}', 'text', '-Infinity'],
    ['{"$binary":{"base64":"SGk=","subType":"00"}}', 'text', 'SGk='],
    [
      '{"$binary":{"base64":"AAECAwQFBgcICQoLDA0ODw==","subType":"04"}}',
      'text',
      '00010203-0405-0607-0809-0a0b0c0d0e0f',
    ],
    ['{"$oid":"0a","more":1}', 'json', { $oid: '0a', more: 1 }],
    ['{"$numberInt":"x"}', 'json', { $numberInt: 'x' }],
    ['[{"$oid":"0a"}]', 'json', [{ $oid: '0a' }]],
  ])('reads %s as %s', async (json, type, v) => {
    const file = `{"_id":{"$oid":"01"},"v":${json}}\n`;
    expect(await read(file)).toMatchObject({ primaryKey: ['_id'], types: { v: type }, rows: [{ _id: '01', v }] });
    expect((await read(file)).notes.join()).not.toContain('_id');
    expect(await valuesOf(file, '--types v=json')).toEqual([JSON.parse(json)]);
  });
});

it.each<[string, string | Uint8Array]>([
  ['compressed with gzip', gzipSync('id\n1')],
  ['compressed with bzip2', 'BZh91AY&SY\x80'],
  ['compressed with xz', '\xfd7zXZ\0\0'],
  ['compressed with zstd', '\x28\xb5\x2f\xfd'],
  ['compressed with lz4', '\x04\x22\x4d\x18'],
  ['compressed 7-Zip', '7z\xbc\xaf\x27\x1c'],
  ['unzip -p', `PK\x03\x04${'\0'.repeat(26)}rows.csv`],
  ['tar archive', `${'rows.csv'.padEnd(257, '\0')}ustar\0`],
  ['dump of SQL statements', '--\n-- PostgreSQL database dump\n--\n'],
])('recognizes a file by its first bytes: %s', async (message, content) => {
  await expect(read(typeof content === 'string' ? Buffer.from(content, 'latin1') : content, '', 512)).rejects.toThrow(
    message,
  );
});
