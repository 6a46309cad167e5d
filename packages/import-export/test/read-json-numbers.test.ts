import { expect, it } from 'vitest';
import { csvRows } from '../src/export/csv-output.ts';
import { read } from './read-file.ts';

it('reads long integers in a JSON cell as it does in a JSON file', async () => {
  const json = String.raw`{"a":[1234567890123456789,-9007199254740993,9007199254740991,0.12345678901234567,1e20],"b":"\" 1234567890123456789"}`;
  const { rows } = await read(`id,v\n1,"${json.replaceAll('"', '""')}"`);
  expect(rows).toEqual((await read(`{"id":1,"v":${json}}`)).rows);
  expect(JSON.stringify(rows)).toContain('["1234567890123456789","-9007199254740993",9007199254740991,');
  expect((await read('id,v\n1,9007199254740993', '--types v=json')).rows).toEqual([{ id: 1, v: '9007199254740993' }]);
});

it('imports the large numbers of an exported JSON cell back as numbers', async () => {
  const rows = [{ id: 1, v: { n: [1e20, -(2 ** 53), 1e21], s: '100000000000000000000' } }];
  expect((await read(`id,v\n${csvRows(rows, ['id', 'v'], new Map())}`)).rows).toEqual(rows);
});

const layouts = {
  lines: (rows: readonly string[]) => `${rows.join('\n')}\n`,
  array: (rows: readonly string[]) => `[${rows.join()}]`,
};

it.each(Object.entries(layouts))('keeps the spelling of a number in a text column of JSON %s', async (_, layout) => {
  const texts = ['1.10', '2.0', '1e3', '1E+400', '-0', '0.0000001', '0.12345678901234567891', '12345678901234567890.5'];
  const file = layout([...texts, '"1.2b"'].map((v, id) => `{"id":${id},"j":{"v":2.00},"\\u0076": ${v}}`));
  const { rows } = await read(file, '', 4_096);
  expect(rows).toEqual([...texts, '1.2b'].map((v, id) => ({ id, j: { v: 2 }, v })));
});

it.each(Object.entries(layouts))('reads such a number by its value in other columns of JSON %s', async (_, layout) => {
  const file = layout(['{"id":1.0,"f":1.250,"j":1.10,"b":1.0,"t":1.7e9,"s":1.10}']);
  const { rows, types } = await read(
    file,
    '--types j=json,b=bool,t=timestamp,s=text --epoch-unit s --decimal ,',
    4_096,
  );
  expect(rows).toEqual([{ id: 1, f: 1.25, j: 1.1, b: true, t: 1.7e15, s: '1.10' }]);
  expect(types).toMatchObject({ id: 'int', f: 'float' });
});
