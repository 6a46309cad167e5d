import { expect, it } from 'vitest';
import { read } from './read-file.ts';

const hints = async (content: string, flags = '') =>
  (await read(content, flags)).notes.filter((note) => note.includes('--epoch-unit'));

it.each([
  'date',
  'Order Date',
  'shippedAt',
  'paid-on',
  'fee_paid_at',
  'DOB',
  'Due',
  'day',
  'Deadline',
  'Expiry',
  'Last modified',
  'Start',
  'valid_until',
  'Fecha',
  'Geburtstag',
  'Дата',
  '日期',
])('notes the serials of a column named %s', async (name) => {
  expect(await hints(`id,${name}\n1,45322\n2,45323`)).toEqual([
    expect.stringMatching(/"45322" on line 2.*--epoch-unit excel\.$/),
  ]);
});

it.each([
  ['a placeholder first', 'id,date\n1,0\n2,45322'],
  ['a word for null', 'id,date\n1,N/A\n2,45322'],
  ['a time of day', 'id;date\n1;45322,5\n2;45323,25'],
  ['a date before 1927', 'id,date\n1,7672\n2,9000'],
  ['a date after 2064', 'id,date\n1,73050'],
])('notes serials with %s', async (_, content) => {
  expect(await hints(content)).toEqual([expect.stringMatching(/--epoch-unit excel\.$/)]);
});

it.each([
  ['excel', '45322'],
  ['s', '1706659200'],
  ['ms', '1706659200000'],
  ['us', '1706659200000000'],
])('names the unit %s, with which the value becomes its date', async (unit, value) => {
  const content = `id,date\n1,${value}`;
  expect(await hints(content)).toEqual([expect.stringContaining(`--epoch-unit ${unit}.`)]);
  expect((await read(content)).rows[0].date).toBe(Number(value));
  expect((await read(content, `--types date=timestamp --epoch-unit ${unit}`)).rows).toEqual(
    (await read('id,date\n1,2024-01-31')).rows,
  );
});

it.each([
  ['id,zip\n1,45322', ''],
  ['id,amount due\n1,45322', ''],
  ['id,birth year\n1,1984', ''],
  ['id,day\n1,31', ''],
  ['id,date\n1,45322', '--types date=int'],
])('has no such note for %j %s', async (content, flags) => {
  expect(await hints(content, flags)).toEqual([]);
});
