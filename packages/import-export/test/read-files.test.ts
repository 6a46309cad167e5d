import iconv from 'iconv-lite';
import { describe, expect, it } from 'vitest';
import { findDuplicate } from '../src/rows/find-duplicate.ts';
import { read } from './read-file.ts';

const us = (iso: string): number => Date.parse(iso) * 1000;

describe('a file gives the same rows in each common form', () => {
  const clean = 'id,name,price,born\n1,Zoë €,1234.5,1990-12-24\n2,"Ann, ""A""",,1985-01-03\n';
  const rows = [
    { id: 1, name: 'Zoë €', price: 1234.5, born: us('1990-12-24') },
    { id: 2, name: 'Ann, "A"', price: null, born: us('1985-01-03') },
  ];
  const objects = rows.map((row) => ({ ...row, born: new Date(row.born / 1000).toISOString() }));
  const jsonLines = objects.map((row) => JSON.stringify(row));

  it.each<[string, string | Uint8Array]>([
    ['clean', clean],
    ['byte order mark', `\ufeff${clean}`],
    ['UTF-16', iconv.encode(clean, 'utf-16le', { addBOM: true })],
    ['UTF-16 without a mark', iconv.encode(clean, 'utf-16be')],
    ['Windows-1252', iconv.encode(clean, 'windows-1252')],
    ['CRLF', clean.replaceAll('\n', '\r\n')],
    ['CR', clean.replaceAll('\n', '\r')],
    ['no last line end', clean.trim()],
    ['empty rows', `\n${clean.replaceAll('\n', '\n\n ,,,\n')}`],
    ['title', `Stock "2024\n\n${clean}`],
    ['padded title and details', `Stock,,,\nExported:,today,,\n,,,\n${clean}`],
    ['code fence', `\`\`\`csv\n${clean}\`\`\`\n`],
    ['empty last column', clean.replaceAll('\n', ',\n')],
    ['spaces', 'id , name , price , born\n1 , Zoë € , 1234.5 , 1990-12-24\n2 , "Ann, ""A""" , , 1985-01-03'],
    ['all quoted', '"id","name","price","born"\n"1","Zoë €","1,234.5","12/24/1990"\n"2","Ann, ""A""","","1/3/1985"'],
    ['German', 'sep=;\r\nid;name;price;born\r\n1;Zoë €;1.234,5;24.12.1990\r\n2;"Ann, ""A""";;03.01.1985'],
    ['tabs', 'id\tname\tprice\tborn\n1\tZoë €\t1\u00a0234,5\t24 Dec 1990\n2\tAnn, "A"\tn/a\tJanuary 3, 1985'],
    ['JSON lines', jsonLines.join('\r\n')],
    ['JSON array', JSON.stringify(objects)],
    ['indented JSON in UTF-16', iconv.encode(JSON.stringify(objects, null, 2), 'utf-16le', { addBOM: true })],
    ['JSON with a last comma', `[\n${jsonLines.join(',\n')},\n]`],
  ])('%s', async (_name, content) => {
    expect((await read(content)).rows).toEqual(rows);
  });
});

describe('the values of a column', () => {
  const column = (values: readonly string[]): string => `id;v\n${values.map((v, i) => `${i};${v}`).join('\n')}`;

  it.each<[string[], string, string, unknown[]]>([
    [['01067', '80331'], '', 'text', ['01067', '80331']],
    [['+4930123456'], '', 'text', ['+4930123456']],
    [['9007199254740993', '−7', '(8)', '9-'], '', 'int', ['9007199254740993', -7, -8, -9]],
    [['9007199254740993', '0.5'], '', 'text', ['9007199254740993', '0.5']],
    [['12345678901234567890123'], '', 'text', ['12345678901234567890123']],
    [['1.234', '5,5'], '', 'float', [1234, 5.5]],
    [['1.234'], '--decimal ,', 'int', [1234]],
    [['12.0', '1e3', '007'], '--types v=int', 'int', [12, 1000, 7]],
    [['TRUE', 'false', ''], '', 'bool', [true, false, null]],
    [['NA', 'DE', '""', '" a"', '"1"'], '', 'text', ['NA', 'DE', '', ' a', '1']],
    [['NA', 'DE'], '--null NA', 'text', [null, 'DE']],
    [['"a\r\nb"', '5" pipe', '"Weird" Al'], '', 'text', ['a\r\nb', '5" pipe', '"Weird" Al']],
    [['"{""a"":1}"', '[]'], '', 'json', [{ a: 1 }, []]],
    [['1.2.10'], '', 'text', ['1.2.10']],
    [['2023-02-29'], '', 'text', ['2023-02-29']],
    [['01/02/2024', '13/02/2024'], '', 'timestamp', [us('2024-02-01'), us('2024-02-13')]],
    [['1/2/49'], '--date-order mdy --century-start 1950', 'timestamp', [us('2049-01-02')]],
    [['2024-01-01 10:00:00.1234567+01'], '--types v=timestamp', 'timestamp', [us('2024-01-01T09:00Z') + 123_456]],
    [['Mon, 01 Jan 2024 10:00:00 GMT'], '', 'timestamp', [us('2024-01-01T10:00Z')]],
    [['7/31/2024 12:05 AM'], '--timezone America/New_York', 'timestamp', [us('2024-07-31T04:05Z')]],
    [['2024-10-27 02:30'], '--timezone Europe/Berlin --clock-change later', 'timestamp', [us('2024-10-27T01:30Z')]],
    [['2024-10-27 03:30'], '--timezone Europe/Berlin', 'timestamp', [us('2024-10-27T02:30Z')]],
    [['1704067200.5'], '--types v=timestamp --epoch-unit s', 'timestamp', [us('2024-01-01') + 500_000]],
    [['45292'], '--types v=timestamp --epoch-unit excel', 'timestamp', [us('2024-01-01')]],
    [['20240131'], '--types v=timestamp --date-order ymd', 'timestamp', [us('2024-01-31')]],
  ])('%j %s is %s', async (values, flags, type, expected) => {
    const { rows, types } = await read(column(values), flags);
    expect([types['v'], rows.map((row) => row['v'])]).toEqual([type, expected]);
  });

  it.each([
    ['1.234', '', '--decimal'],
    ['1,234', '', '--decimal'],
    ['01/02/2024', '', '--date-order'],
    ['24.12.90', '', '--century-start'],
    ['2024-01-01T10:00:00', '', '--timezone'],
    ['2024-10-27 02:30', '--timezone Europe/Berlin', '--clock-change'],
    ['1704067200', '--types v=timestamp', '--epoch-unit'],
    ['Total', '--types v=float', '--last-line 2'],
    ['#DIV/0!', '--types v=float', '--null'],
  ])('%s %s names its line, its column and %s', async (value, flags, flag) => {
    const reading = read(column(['', value]), flags);
    await expect(reading).rejects.toThrow(`Line 3, column "v": "${value}"`);
    await expect(reading).rejects.toThrow(flag);
  });

  it('follow the notation that another column proves', async () => {
    const { rows } = await read('a;b;c;d\n1.234;1.000,5;1/2/2024;1/13/2024');
    expect(rows).toEqual([{ a: 1234, b: 1000.5, c: us('2024-01-02'), d: us('2024-01-13') }]);
  });

  it('are not read as thousands just because the column is an int', async () => {
    await expect(read('id,v\n1,1.234', '--types v=int')).rejects.toThrow('is not a whole number');
  });

  it('explain a stray word and a null word', async () => {
    expect((await read('id,a,b\n1,1,1\n2,ca. 2,n/a\n3,3,3')).notes).toEqual([
      'Column "a" is text because of "ca. 2" on line 3.',
      'Column "b" has 1 value that is read as null, such as "n/a" on line 3.',
    ]);
  });

  it('point out numbers that stay text, and numbers that may be times', async () => {
    expect((await read('id,a,b,created\n1,$5,"7",45292')).notes).toEqual(
      ['has a unit', 'is quoted', '--epoch-unit'].map((part) => expect.stringContaining(part)),
    );
  });

  it('keep their exact value and type in JSON', async () => {
    const text =
      '{"id":9007199254740993,"s":"12","m":1,"j":2,"b":"\ufeffx"}\n{"id":2,"m":"x","j":{"n":9007199254740993}}';
    expect((await read(text)).rows).toEqual([
      { id: '9007199254740993', s: '12', m: '1', j: 2, b: '\ufeffx' },
      { id: 2, m: 'x', j: { n: '9007199254740993' } },
    ]);
  });
});

it('finds the separator when values span lines, and a header whose names end in colons', async () => {
  const { rows } = await read(`Name:;Address:\n${'Ada;"a, b\nc, d\ne, f"\n'.repeat(3)}`);
  expect(rows).toEqual(Array(3).fill({ Name: 'Ada', Address: 'a, b\nc, d\ne, f' }));
});

it('applies a flag only to the header that it spells exactly, if there is one', async () => {
  const { rows } = await read('price,price$,n,N\n1,2,3,4', '--ignore-columns price$ --rename N=big --types n=text');
  expect(rows).toEqual([{ price: 1, n: '3', big: 4 }]);
});

it('maps headers to valid and distinct names', async () => {
  const { types } = await read('US Gross,US_Gross,Größe,2020,名前,not,a,a,\n1,2,3,4,5,6,7,8,9', '--rename 名前=name');
  expect(Object.keys(types)).toEqual('US_Gross_2 US_Gross Groesse _2020 name _not a a_2 column_9'.split(' '));
});

it.each([
  ['ID,a\n2,x\n1,x', '', ['ID'], null],
  ['id,a\n2,x\n1,y\n2,z', '', ['row_id'], 'row_id'],
  ['id,a\n1,x\n,y', '', ['row_id'], 'row_id'],
  ['a,b\nx,y', '', ['id'], 'id'],
  ['Post Code,b\n1,x\n1,y', '--primary-key post_code,b', ['Post_Code', 'b'], null],
])('chooses the key of %j %s', async (content, flags, primaryKey, numberedKey) => {
  expect(await read(content, flags)).toMatchObject({ primaryKey, numberedKey });
});

it.each<[string, string | Uint8Array, RegExp, string?]>([
  ['totals', 'id,n\n1,2\nTotal,2', /Line 3 looks like a row of totals/, '--last-line 2'],
  ['units', 'id,n\n,kg\n1,2\n2,3', /Line 2 looks like units/, '--first-line 3'],
  ['two headers', 'A,,B\na,b,c\n1,2,3', /--header-line 1 or --header-line 2/, '--header-line 2'],
  ['no header', '1,Ada\n2,Bo', /Line 1 should name the columns/, '--no-header'],
  ['a short row', 'a,b\n"x\ny",z\nw\nu,v', /Line 4 has 1 value/, '--allow-short-rows'],
  ['a long row', 'a,b\nx,y\nx,y,z\nx,y', /Line 3 has 3 values/],
  ['an open quote', 'a,b\nx,y\n"x,y\nz,w', /Line 3 opens a quote/, '--no-quotes'],
  ['a quote that swallows a row', 'a,b\nx,"y\nz,"w"v\nx,y', /Line 2 opens a quote/, '--no-quotes'],
  ['a repeated key', 'a,b\n1,x\n2,y\n1,z', /Line 4 has the same key as line 2/, '--on-duplicate skip'],
  ['a missing key', 'a,b\n1,x\n,y', /Line 3, column "a".*primary key/],
  ['Cyrillic', iconv.encode('a\nПривет', 'windows-1251'), /Line 2 .*--encoding/s, '--encoding windows-1251'],
  ['mixed encodings', Buffer.concat([Buffer.from('a\né\n'), Buffer.from('é', 'latin1')]), /Line 3 .* line 2 is/],
  ['a workbook', 'PK\x03\x04rest', /spreadsheet/],
  ['nothing', '\n', /empty/],
  ['cut JSON', '[{"a":1},\n{"a":', /starts on line 2/],
  ['an open array', '[{"a":1},', /starts on line 1/],
  ['bad JSON', '{"a":1}\n{"a":NaN}\n', /Line 2 is not JSON/],
  ['a wrapper', '{"data":[{"a":1}],"a":1}', /jq -c '.data\[\]'/, '--format json'],
  ['commands', '{"type":"CreateTenant","tenantId":1,"name":"x"}', /Omit --table/],
  ['a __proto__ key', '{"a":1,"b":{"__proto__":1}}\n', /Line 1, column "b"/, '--ignore-columns b'],
  ['a large value', `a,b\n1,${'x'.repeat(300_000)}`, /Line 2, column "b".*262144 bytes/, '--ignore-columns b'],
  ['a large row', `a,b\n${'x'.repeat(140_000)},${'y'.repeat(140_000)}`, /line 2 has 280000 bytes/],
  ['an endless value', `{"a":"${'x'.repeat(4_300_000)}`, /line 1 is longer than/],
  ['many columns', `a,${Array.from({ length: 200 }, (_, i) => `c${i}`).join()}\n`, /more than 128 columns/],
])('refuses %s, and names the remedy', async (name, content, message, flags) => {
  const key = name.endsWith(' key') ? '--primary-key a' : '';
  await expect(read(content, key)).rejects.toThrow(message);
  if (flags !== undefined) expect((await read(content, `${key} ${flags}`.trim())).rows).not.toEqual([]);
});

it('finds a duplicate when the hashes need several passes', async () => {
  const keys = Array.from({ length: 1_000 }, (_, i) => String(i));
  const find = (all: readonly string[]) => {
    async function* records() {
      yield all.map((key, line) => ({ line, fields: [key] }));
    }
    return findDuplicate({ headers: [], delimiter: null, read: records }, all.length, (r) => String(r.fields[0]), 100);
  };
  expect(await find(keys)).toBeNull();
  for (const line of [3, 500, 999]) expect(await find([...keys, String(line)])).toMatchObject({ firstLine: line });
});
