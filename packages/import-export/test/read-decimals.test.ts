import fc from 'fast-check';
import { expect, it } from 'vitest';
import { csvRows } from '../src/export/csv-output.ts';
import { read } from './read-file.ts';

const uuid = '0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17';
const long = '12345678901234567.89';

/** The type and the values of a column of a semicolon-separated file. */
async function column(values: readonly string[], flags = '', version = 3) {
  const file = `id;v\n${values.map((value, i) => `${i};${value}\n`).join('')}`;
  const { types, rows } = await read(file, flags, undefined, version);
  return [types['v'], ...rows.map((row) => row['v'])];
}

it.each([
  [[long, '1.50', ''], 'decimal', long, '1.5', null],
  [['12.345.678.901.234.567,89', '(0,5)'], 'decimal', long, '-0.5'],
  [['0.99', '19.90'], 'float', 0.99, 19.9],
  [['89490200001234567890'], 'text', '89490200001234567890'],
  [[long, '1.1', '1.10'], 'text', long, '1.1', '1.10'],
  [[long, '007'], 'text', long, '007'],
  [[long, '1e-400'], 'text', long, '1e-400'],
  [[`"${long}"`], 'text', long],
  [[uuid, ''], 'uuid', uuid, null],
  [[uuid, uuid.toUpperCase()], 'text', uuid, uuid.toUpperCase()],
  [[uuid, 'NULL'], 'text', uuid, 'NULL'],
  [[`" ${uuid}"`], 'text', ` ${uuid}`],
])('infers a new type only where the file proves it: %j', async (values, ...expected) => {
  expect(await column(values)).toEqual(expected);
});

it('infers neither type on an older cluster', async () => {
  expect(await column([long], '', 2)).toEqual(['text', long]);
  expect(await column([uuid], '', 2)).toEqual(['text', uuid]);
});

it('reads the digits of JSON numbers and strings', async () => {
  const rows = [long, '0.10', '1e-7', '123456789012345678901234567890', '"19.90"', '{"$numberDecimal":"1.0E+3"}'].map(
    (value, id) => `{"id":${id},"v":${value}}`,
  );
  for (const file of [rows.join('\n'), `[${rows.join()}]`]) {
    const { rows: stored, notes } = await read(file, '--types v=decimal');
    const expected = [long, '0.1', '0.0000001', '123456789012345678901234567890', '19.9', '1000'];
    expect([stored.map((row) => row['v']), notes]).toEqual([expected, []]);
  }
});

it('reads the usual forms of a uuid', async () => {
  const forms = [uuid.toUpperCase(), `{${uuid}}`, `urn:uuid:${uuid}`, uuid.replaceAll('-', '')];
  expect(await column([...forms, 'NULL'], '--types v=uuid')).toEqual(['uuid', ...forms.map(() => uuid), null]);
});

it.each([
  ['decimal', '1'.repeat(39), 'has more digits than a decimal holds'],
  ['decimal', '12 EUR', 'is not a number'],
  ['decimal', '1.234', 'decimal mark or a thousands separator'],
  ['uuid', `{${uuid}`, 'is not a UUID'],
  ['uuid', uuid.slice(1), 'is not a UUID'],
])('names the line of a bad %s: %s', async (type, value, problem) => {
  await expect(column([value], `--types v=${type}`)).rejects.toThrow(new RegExp(`^Line 2, column "v": .*${problem}`));
});

it('reads back every decimal that it writes, in either notation', async () => {
  const decimals = fc.stringMatching(/^-?[1-9]\d{0,18}(\.\d{0,18}[1-9])?$/);
  await fc.assert(
    fc.asyncProperty(fc.array(decimals, { minLength: 1 }), async (values) => {
      const written = csvRows(
        values.map((v) => ({ v })),
        ['v'],
        new Map([['v', 'decimal']]),
      );
      expect(written).toBe(`${values.join('\n')}\n`);
      for (const mark of ['.', ',']) {
        const spelled = values.map((value) => value.replace('.', mark));
        expect(await column(spelled, `--types v=decimal --decimal ${mark}`)).toEqual(['decimal', ...values]);
      }
    }),
    { seed: 1, numRuns: 30 },
  );
});

it('reads a damaged uuid as that uuid or not at all', async () => {
  await fc.assert(
    fc.asyncProperty(fc.nat(35), fc.nat(3), fc.stringMatching(/^[-{}A-Ga-g\d ]{0,3}$/), async (at, cut, added) => {
      const text = uuid.slice(0, at) + added + uuid.slice(at + cut);
      const [, value] = await column([text], '--types v=uuid').catch((error: Error) => {
        expect(error.message).toContain('is not a UUID');
        return [];
      });
      if (value === undefined) return;
      expect(value).toMatch(/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/);
      expect(String(value).replaceAll('-', '')).toBe(text.toLowerCase().replaceAll(/[^\da-f]/g, ''));
    }),
    { seed: 1, numRuns: 100 },
  );
});

it.each([
  ['id,v\n1,0.99\n2,19.90\n3,', 'decimal', '0.99', '19.9', null],
  ['id;v\n1;1.234,50\n2;(0,05)', 'decimal', '1234.5', '-0.05'],
  ['[{"id":1,"v":19.9},{"id":2,"v":0.25},{"id":3,"v":3}]', 'decimal', '19.9', '0.25', '3'],
  ['id,unitPrice\n1,0.0125', 'decimal', '0.0125'],
  ['id,price\n1,3', 'int', 3],
  ['id,price\n1,0.10000000000000001', 'float', 0.1],
  ['id,price\n1,1.5e300', 'float', 1.5e300],
  ['id,v\n1,52.52\n2,13.4049', 'float', 52.52, 13.4049],
  ['id,v\n1,21.5', 'float', 21.5],
  ['id,version\n1,1.10', 'text', '1.10'],
])('in the edition, only amounts become decimals: %j', async (file, ...expected) => {
  const { columns, rows, notes } = await read(file, '', undefined, 6, true);
  const { name, reading } = columns[1];
  expect([reading.type, ...rows.map((row) => row[name])]).toEqual(expected);
  expect(notes.join().includes('may hold money')).toBe(reading.type === 'decimal');
});
