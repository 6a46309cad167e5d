import { expect, test } from 'vitest';
import type { Cell } from '../src/index.ts';
import { RowRecord } from '../src/rows/row-record.ts';
import { hasSameCells } from '../src/rows/same-cells.ts';

function rowOf(...cells: readonly Cell[]) {
  const record = new RowRecord();
  const writer = record.begin(1, undefined);
  for (const cell of cells) writer.cell(cell);
  return record.view();
}

test('cells are the same only if both rows store equal values, wherever they lie', () => {
  const cells = [null, false, true, 0, 1, 256, 0.5, '', 'a', 'b', 'abc', 'abd', 'abcd', Uint8Array.of(97)];
  for (const a of cells)
    for (const b of cells) expect(hasSameCells(rowOf('x', a, 7), rowOf('longer', b, 7), [2, 1])).toBe(a === b);
  expect(hasSameCells(rowOf(1), rowOf(1, null), [0, 1])).toBe(false);
});
