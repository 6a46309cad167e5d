import fc from 'fast-check';
import iconv from 'iconv-lite';
import { describe, expect, it } from 'vitest';
import { csvRows } from '../src/export/csv-output.ts';
import { read } from './read-file.ts';

const valuesOf = ({ rows }) => rows.map((row) => row.v);

describe('text', () => {
  const values = ['plain', '  indented', 'padded  ', ' ', '\u00a0é', "'-5 degrees", "'@home"];
  const file = `id,v,n\n${values.map((v, id) => `${id},${v}, ${id}\n`).join('')}`;

  it('that is changed is reported, with an example and the flag that keeps it', async () => {
    const changed = await read(file);
    expect(valuesOf(changed)).toEqual(['plain', 'indented', 'padded', null, 'é', '-5 degrees', '@home']);
    expect(changed.notes).toEqual([
      expect.stringMatching(/"v" .*4 values.*" {2}indented" on line 3; --keep-spaces/),
      expect.stringMatching(/"v" .*2 values.*"'-5 degrees" on line 7; --keep-apostrophes/),
    ]);
    const kept = await read(file, '--keep-spaces --keep-apostrophes');
    expect([valuesOf(kept), kept.types.n, kept.notes]).toEqual([values, 'int', []]);
  });

  const pieces = fc.constantFrom(...` \t\u00a0\u3000\ufffd'"=-@,;\n\rxé\\`, '\r\n');
  const text = fc.array(pieces, { maxLength: 5 }).map((parts) => parts.join(''));
  const tables = fc.array(fc.tuple(fc.option(text), fc.option(text)), { minLength: 1, maxLength: 4 });

  it('of a PostgreSQL CSV is stored as written with those flags, and otherwise never changes without a note', async () => {
    const cell = (value) =>
      value === '' || /[",\r\n]/.test(value) ? `"${value.replaceAll('"', '""')}"` : (value ?? '');
    const property = fc.asyncProperty(tables, fc.constantFrom('\n', '\r\n'), async (table, end) => {
      const csv = ['a,b', ...table.map((row) => row.map(cell).join())].join(end) + end;
      const flags = '--delimiter , --header-line 1 --types a=text,b=text';
      const rows = table.map(([a, b]) => ({ a, b }));
      expect((await read(csv, `${flags} --keep-spaces --keep-apostrophes --keep-empty-rows`)).rows).toEqual(rows);
      const plain = await read(csv, flags);
      expect(plain.notes.some((note) => note.includes('--keep-'))).toBe(
        JSON.stringify(plain.rows) !== JSON.stringify(rows),
      );
    });
    await fc.assert(property, { seed: 1, numRuns: 400 });
  });

  it('of an export comes back unchanged', async () => {
    const property = fc.asyncProperty(tables, async (table) => {
      const rows = table.map(([a, b], id) => ({ id, a, b }));
      const csv = `id,a,b\n${csvRows(rows, ['id', 'a', 'b'], new Map())}`;
      expect((await read(csv, '--types a=text,b=text')).rows).toEqual(rows);
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });
});

describe('a closing line', () => {
  const rows = 'name,day,amount\nAda,2024-01-01,10.5\nBo,2024-01-02,20\n';

  it.each([
    ['that sums up a column', `${rows}Transactions Total,2024-01-02,30.5`],
    ['with a decimal comma', 'name;amount\nAda;10,50\nBo;1.020,00\nSumme EUR;1.030,50'],
    ['with its label among dates', `${rows},Transactions Total,99`],
    ['without values', `${rows}Transactions Total: 2,,`],
    ['above another', `${rows}Total,,30.5\nBalance,,7`],
  ])('%s is refused', async (_, file) => {
    await expect(read(file)).rejects.toThrow(/Line 4 looks like a row of totals.*--last-line 3/s);
    expect((await read(file, '--last-line 3')).rows).toHaveLength(2);
  });

  it.each([
    ['equals the only other amount', 'name,fee\nPho,0\nDal,2.5\nDim Sum,2.5\nStew,0'],
    ['continues a count', 'name,id\nAlien,1\nHeat,2\nTotal Recall,3'],
    ['has only a name', `${rows}Total Recall,,`],
    ['is quoted', `${rows}"Transactions Total",2024-01-02,30.5`],
    ['is not the last', `${rows}Transactions Total,2024-01-02,99\nBalance,2024-01-02,7`],
    ['has its label further right', 'id,name,amount\n1,Ada,10.5\n2,Bo,20\n3,Total,30.5'],
  ])('that %s is imported with a note', async (_, file) => {
    const { rows: stored, notes } = await read(file);
    expect(stored).toHaveLength(file.split('\n').length - 1);
    expect(notes[0]).toMatch(/Line 4 .*may label totals.*--last-line 3/);
  });

  it('that may be a row is imported with a note', async () => {
    const { rows: stored, notes } = await read(`${rows}Total Recall,1990-06-01,7`);
    expect([stored.length, notes[0]]).toEqual([3, expect.stringMatching(/Line 4 .*"Total Recall".*--last-line 3/)]);
  });
});

it('does not take values in apostrophes for a header', async () => {
  const file = "'40-49','premeno','yes'\n'50-59','ge40','no'";
  await expect(read(file)).rejects.toThrow(/"'40-49'" looks like a value.*--no-header/s);
  expect((await read(file, '--no-header')).rows).toHaveLength(2);
});

it('takes ranges in apostrophes for the names of columns of numbers', async () => {
  expect((await read("place,'0-9','10-19'\nNorth,1,2\nSouth,3,4")).rows).toHaveLength(2);
});

it('does not take the line that names the separator for a row', async () => {
  expect((await read('sep=;\na;b', '--no-header')).rows).toEqual([{ column_1: 'a', column_2: 'b' }]);
});

it.each<[string, string | Uint8Array, RegExp, string]>([
  ['a header whose word recurs', 'red,small\nblue,large\nred,large', /Line 1 .*"red"/, '--no-header'],
  ['a header in the form of its values', 'AB-12,Ada\nC-34,Bo', /Line 1 .*"AB-12"/, '--no-header'],
  ['a header of unknown words above words', 'Ada,Rome\nBo,Oslo', /Line 1 .*"Ada"/, '--no-header'],
  ['a year above years', 'Ada,1990\nBo,1985', /Line 1 .*"1990"/, '--no-header'],
  ['a title', 'Stock\n\nid,a,b\n1,x,y', /Skipped 1 line .*"Stock" on line 1/, '--header-line 3'],
  ['a repeated header', 'name,city\nAda,Rome\nname,city', /Line 3 repeats the header/, '--last-line 2'],
  ['rows of nulls', 'a,b\nx,y\n,\n\n,\n', /Skipped 2 rows .*line 3/, '--keep-empty-rows'],
  ['a null in the only column', 'a\nx\n\ny\n\n', /Skipped 1 row .*line 3/, '--keep-empty-rows'],
  [
    'an encoding',
    iconv.encode('a\nCafé\nDvořák', 'cp1250'),
    /"Dvoøák" on line 3; windows-1250 gives "Dvořák"/,
    '--encoding cp1250',
  ],
  ['an empty array', 'id,v\n1,{}\n2,', /"{}" on line 2 .*PostgreSQL array/, '--types v=text'],
  ['a day before its month', 'id,v\n1,01.02.2024', /"01.02.2024" on line 2 with the day first/, '--date-order dmy'],
  ['a long float', 'id,v\n1,0.10000000000000001', /on line 2 as the float 0.1;/, '--types v=decimal'],
])('reports what it assumes about %s, until the flag that it names is given', async (_, file, note, flag) => {
  const found = (await read(file)).notes.filter((each) => note.test(each));
  expect(found).toEqual([expect.stringContaining(flag.split(' ')[0])]);
  expect((await read(file, flag)).notes.filter((each) => note.test(each))).toEqual([]);
});

it.each(['id,2023,2024\n1,5,6', 'id,v\n1,{}\n2,"{""a"":1}"', 'id,v\n1,01.02.2024\n2,13.02.2024', 'id,v\n1,x\n\n'])(
  'has nothing to report about %j',
  async (file) => {
    expect((await read(file)).notes).toEqual([]);
  },
);

it('refuses bytes that would become other letters or none', async () => {
  const polish = iconv.encode('a\nWałęsa', 'windows-1250');
  await expect(read(polish)).rejects.toThrow(/Line 2 .*windows-1250/s);
  expect((await read(polish, '--encoding windows-1250')).rows).toEqual([{ a: 'Wałęsa' }]);
  await expect(read(polish, '--encoding ascii')).rejects.toThrow('Line 2 has bytes that are not ascii');
});

it('says that a range of lines does not apply to JSON', async () => {
  expect((await read('{"id":1}\n{"id":2}', '--last-line 1')).notes).toEqual([expect.stringContaining('only to CSV')]);
});

it('infers a float from every usual print of a double', async () => {
  const doubles = fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0);
  const property = fc.asyncProperty(doubles, async (value) => {
    for (const text of [value.toPrecision(17), value.toExponential(18)].filter((each) => /[.e]/.test(each))) {
      for (const file of [`id,v,j\n1,${text},[${text}]`, `{"id":1,"v":${text},"j":[${text}]}\n`]) {
        const { rows, types } = await read(file, '', undefined, 3);
        expect([types.v, rows], text).toEqual(['float', [{ id: 1, v: value, j: [value] }]]);
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});
