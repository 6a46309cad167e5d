import { expect, it } from 'vitest';
import { read } from './read-file.ts';

it.each([
  ['id,sizes,v\n1,"38,40",1.250\n2,42,2.500', '.', 1.25],
  ['id,sizes,v\n1,"38,40",1.250\n2,42,2', '.', 1.25],
  ['id;v;price\n1;52.520;1,5\n2;48.137;2,5', '.', 52.52],
  ['id\tv\tprice\n1\t52.520\t1,5\n2\t0\t2,5', '.', 52.52],
  ['id;v;price\n1;1.250;1,5\n2;12;2,5\n3;1300;1', '.', 1.25],
  ['id;v;version\n1;1,250;1.5\n2;2,500;2.1', ',', 1.25],
])('does not take a decimal mark for a thousands separator in %j', async (content, mark, value) => {
  await expect(read(content)).rejects.toThrow(/Line 2, column "v".*Column "\w+" has.*--decimal/s);
  expect((await read(content, `--decimal ${mark}`)).rows[0]).toMatchObject({ v: value });
});

it.each([
  ['id;v;w\n1;1.250;1,5\n2;980;2,5', '', 1250],
  ['id;v;w\n1;1.250;1,5\n2;2.500;1.002,5', '', 1250],
  ['id;v;w;day\n1;1.250;1,5;24.12.2024', '', 1250],
  ['id;v;w\n1;1.250;1,5', '--types v=int', 1250],
  ['id,v,w\n1,1.250,"1.002,5"', '', 1250],
  ['id;v;w\n1;1,250;1,5', '', 1.25],
  ['id;v;w\n1;1.250;1.5', '', 1.25],
  ['id,v,w\n1,"1,250",1.5', '', 1250],
  ['id,v,w\n1,01/02/2024,13/02/2024', '', Date.parse('2024-02-01') * 1000],
])('notes the column that settles %j %s', async (content, flags, value) => {
  const { rows, notes } = await read(content, flags);
  expect(rows[0]).toMatchObject({ v: value });
  expect(notes).toEqual([expect.stringMatching(/^Column "v" .* on line 2 .*column "w".*--d/)]);
});

it('keeps the decimal point of a comma-separated file without a note', async () => {
  expect(await read('id,v,w\n1,1.250,0.5')).toMatchObject({ rows: [{ v: 1.25 }], notes: [] });
  expect(await read('id,v,w,sizes\n1,1.250,0.5,"38,40"')).toMatchObject({
    rows: [{ v: 1.25 }],
    notes: [expect.stringContaining('"sizes" is text')],
  });
});

it('notes a column that --decimal turns into text', async () => {
  expect((await read('id;lat;price\n1;52.520;1,5', '--decimal .')).notes).toEqual([
    'Column "price" is text because "1,5" on line 2 does not fit --decimal.',
  ]);
});

it.each([
  ['id,v\n1,19.582.027\n2,7.012.044', '19.582.027'],
  ['id;v\n1;1.250\n2;19.582.027', '19.582.027'],
  ['id;v\n1;19,582,027', '19,582,027'],
  ['id;v\n1;1,95,82,027', '1,95,82,027'],
])('notes that it drops the marks of a possible identifier in %j', async (content, written) => {
  const { rows, notes } = await read(content);
  expect(rows.map(({ v }) => v)).toContain(19_582_027);
  expect(notes).toEqual([
    expect.stringMatching(
      `^Column "v" reads "${written}" on line \\d as the number 19582027; --types can keep it as text`,
    ),
  ]);
  expect((await read(content, '--types v=text')).rows.map(({ v }) => v)).toContain(written);
});

it.each([
  ['id;v\n1;19.582.027\n2;1.002,5', ''],
  ['id;amount\n1;19.582.027', ''],
  ['id;v\n1;19.582.027', '--decimal ,'],
  ['id;v\n1;19.582.027', '--types v=int'],
])('has no such note for %j %s, which is known to hold numbers', async (content, flags) => {
  expect((await read(content, flags)).notes).toEqual([]);
});
