import { type KernelState, type Row, showCell, type WriteCommand } from '../../src/index.ts';
import type { TableState } from '../../src/state/state.ts';
import type { Cell, Column } from '../../../language/src/values/value.ts';
import type { Draw } from './draw.ts';
import { columnsOf, findTable, keyColumnsOf, tableNames, tenantId } from './tables.ts';
import { valueFor } from './values.ts';

const rowOf = (draw: Draw, columns: readonly Column[]): Row =>
  Object.fromEntries(columns.map((column) => [column.name, valueFor(draw, column)]));

/**
 * The key of a row near either end. A build reaches the greatest keys last, so writes fall on both sides of its
 * progress.
 */
function keyOfRow(draw: Draw, { rows, columns, keyPlaces }: TableState): Row {
  const at = draw.chance(0.5) ? rows.ascend() : rows.descend();
  for (let left = draw.below(Math.min(rows.size, 30)); left > 0; left--) at.next();
  if (at.key === undefined) throw new Error('a table has as many rows as it says');
  const { cells } = at.value;
  return Object.fromEntries(
    keyPlaces.map((place) => {
      const { name, type } = columns[place] as Column;
      return [name, showCell(type, cells[place] as Cell)];
    }),
  );
}

/** Ints are often one of a few dozen, so that tables with a short key have rows, too. */
const newKey = (draw: Draw, table: TableState): Row =>
  Object.fromEntries(
    keyColumnsOf(table).map((column) => [
      column.name,
      column.type === 'int' && draw.chance(0.7) ? draw.below(50) : valueFor(draw, column),
    ]),
  );

/** `known` is the probability of an existing key. */
const someKey = (draw: Draw, table: TableState, known: number): Row =>
  table.rows.size > 0 && draw.chance(known) ? keyOfRow(draw, table) : newKey(draw, table);

/** Commands are less than a millisecond apart (see `history.ts`), so a row expires within a few commands. */
const someExpiry = (draw: Draw): { readonly ttlMs?: number; readonly expiresAt?: null } =>
  draw.weighted([
    [37, () => ({})],
    [2, () => ({ ttlMs: 1 + draw.below(3) })],
    [1, () => ({ expiresAt: null })],
  ]);

/** Writes or deletes a few rows. Some commands find no row, or conflict with an existing one. */
export function someRowCommand(draw: Draw, state: KernelState): WriteCommand {
  const at = { tenantId, table: draw.oneOf(tableNames) };
  const table = findTable(state, at.table);
  if (table === undefined) return { type: 'Delete', ...at, key: { id: 1 } };
  const inKey = new Set(keyColumnsOf(table));
  const others = columnsOf(table).filter((column) => !inKey.has(column));
  const row = (known: number): Row => {
    const given = others.filter((each) => (!each.nullable && each.default === undefined) || draw.chance(0.7));
    return { ...someKey(draw, table, known), ...rowOf(draw, given) };
  };
  const ordered = others.filter(({ type }) => type !== 'json').map((column) => ({ ...column, nullable: false }));
  const greater = () => ({ max: rowOf(draw, [draw.oneOf(ordered)]), returning: true, ...someExpiry(draw) }) as const;
  const someRows = () => {
    const [name = '', gte = null] = Object.entries(someKey(draw, table, 0.9))[0] ?? [];
    return { where: { [name]: { gte } }, limit: 1 + draw.below(4) };
  };
  return draw.weighted<WriteCommand>([
    [1, () => ({ type: 'InsertMany', ...at, rows: [row(0), row(0), row(0.1)], ...someExpiry(draw) })],
    [ordered.length > 0 ? 1 : 0, () => ({ type: 'Increment', ...at, key: someKey(draw, table, 0.9), ...greater() })],
    [ordered.length > 0 ? 2 : 0, () => ({ type: 'UpdateWhere', ...at, ...someRows(), ...greater() })],
    [1, () => ({ type: 'DeleteWhere', ...at, ...someRows() })],
    [8, () => ({ type: 'Insert', ...at, row: row(0.1), ...someExpiry(draw) })],
    [5, () => ({ type: 'Upsert', ...at, row: row(0.5), ...someExpiry(draw) })],
    [
      others.length > 0 ? 5 : 0,
      () => ({
        type: 'Update',
        ...at,
        key: someKey(draw, table, 0.9),
        set: rowOf(draw, draw.some(others, 3)),
        ...someExpiry(draw),
      }),
    ],
    [1, () => ({ type: 'Delete', ...at, key: someKey(draw, table, 0.9) })],
  ]);
}
