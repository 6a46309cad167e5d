import { Digest, RowReader } from '@kimberlite/language/packed';
import { showRow } from '@kimberlite/language/values';
import { expect, test } from 'vitest';
import { FoundRows } from '../src/commands/rows/found-rows.ts';
import { RowRecord } from '../src/rows/row-record.ts';

const columns = [
  { name: 'id', type: 'int' },
  { name: '', type: 'text', nullable: true },
  { name: 'note', type: 'text', default: 'new', original: 'old' },
  { name: 'meta', type: 'json', default: '[not parsed]' },
  { name: 'at', type: 'timestamp', default: 7 },
  { name: 'end', type: 'timestamp', nullable: true },
];
const cells = [2n ** 60n, 'dropped', 'é', '{"a":[1]}', 5, null];
const record = new RowRecord();

function stored(count) {
  const writer = record.begin(1, undefined);
  for (const cell of cells.slice(0, count)) writer.cell(cell);
  return record.seal(new Digest(), 'key');
}

test.each([1, 2, 3, 4, 5, 6])('a reader shows a row that was written with %i columns as showRow does', (count) => {
  const row = stored(count);
  const shown = showRow(columns, row);
  expect(Object.entries(new RowReader(columns).read(row))).toEqual(Object.entries(shown));
  const reader = new RowReader(columns, undefined, { names: ['at', 'end'], convert: String });
  const selected = reader.select(['end', 'at', 'note']).read(row);
  expect(Object.entries(selected)).toEqual(Object.entries({ end: null, at: String(shown.at), note: shown.note }));
});

test('a write does not get a row whose memory has been reused since it was read', () => {
  const found = new FoundRows();
  found.add({ columns }, 'first', stored(1));
  found.add({ columns }, 'second', stored(1));
  expect(['first', 'second'].map((key) => found.take({ columns }, key)?.key)).toEqual([undefined, 'second']);
});
