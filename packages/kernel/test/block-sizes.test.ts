import { expect, test } from 'vitest';
import { applyBatch, type CommandInput, initialState, type KernelState } from '../src/index.ts';
import { accept, committed } from './arbitrary.ts';
import { reachableFrom } from './reachable.ts';

const table = { tenantId: 1, table: 't' };
const after = (from: KernelState, list: readonly CommandInput[]): KernelState =>
  applyBatch(from, committed(from, list.map(accept))).state;

const bufferSizes = (root: object): number[] =>
  [...reachableFrom(root)].flatMap((each) => (each instanceof DataView ? [each.byteLength] : []));

test('the history and undo log of deleted rows fit into the blocks that their pages free', () => {
  const rows = Array.from({ length: 1_000 }, (_, id) => ({ id, text: 'x'.repeat(400) }));
  const full = after(initialState(), [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', text: 'text' }, primaryKey: ['id'] },
    { type: 'InsertMany', ...table, rows },
  ]);
  const oldRows = full.tables.ascend().value.rows;
  const pageBytes = oldRows.newestTree.pages.ascend().value.block.bytes.length;
  const emptied = after(full, [{ type: 'DeleteWhere', ...table, where: { id: { gte: 0 } } }]);
  expect(emptied.tables.ascend().value.rows.size).toBe(0);
  expect(Math.max(...bufferSizes(emptied.changes))).toBe(pageBytes);
  expect(Math.max(...bufferSizes(oldRows))).toBe(pageBytes);
});
