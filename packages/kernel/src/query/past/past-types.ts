import type { Column } from '@kimberlite/language';
import { PackedWriter, RowView } from '@kimberlite/language/packed';
import type { ChangeView } from '../../history/change-chunk.ts';
import { isDropped } from '../../rows/columns.ts';
import { convertCells } from '../../schema/rewrite.ts';
import { layoutOf } from '../../state/make-table.ts';
import type { TableState } from '../../state/state.ts';
import { type Effort, lookupWork } from '../plan/effort.ts';

// History keeps each row with the column types of its time. A query of the past shows it with the present ones.

export type UndoneChange = Pick<ChangeView, 'key' | 'before' | 'after'>;

const isRetyped = (then: readonly Column[], now: readonly Column[]): boolean =>
  then !== now && then.some((column, place) => !isDropped(column) && column.type !== now[place]?.type);

/** Memory of a converted row, apart from its cells. */
const convertedRowBytes = 512;

function converted(
  then: readonly Column[],
  { columns }: TableState,
  row: RowView | null,
  effort: Effort,
): RowView | null | undefined {
  if (row === null) return null;
  const writer = new PackedWriter(row.to - row.from + 64);
  const from = writer.beginLength();
  writer.range(row.memory.data, row.from, row.cellsAt);
  if (convertCells(writer, layoutOf(then), columns, row) !== undefined) return undefined;
  writer.endLength(from);
  // Count the bytes written, not the buffer's capacity, because all replicas must count the same memory.
  effort.memoryBytes += convertedRowBytes + writer.length;
  effort.work += 4 * lookupWork;
  return new RowView(writer, from, row.keyLength);
}

/**
 * Converts the rows of a past change to the table's present column types. Undefined if a value cannot be converted, or
 * if the rows lack a column that has no default.
 */
export function withPresentTypes(table: TableState, change: ChangeView, effort: Effort): UndoneChange | undefined {
  if (table.defaults.includes(undefined, change.columns.length)) return undefined;
  if (!isRetyped(change.columns, table.columns)) return change;
  const before = converted(change.columns, table, change.before, effort);
  const after = converted(change.columns, table, change.after, effort);
  return before === undefined || after === undefined ? undefined : { key: change.key, before, after };
}
