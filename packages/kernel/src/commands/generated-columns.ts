import { err, ok, type Result } from '@kimberlite/base';
import { Prepacked } from '../codec/packed.ts';
import type { KernelError } from '../error.ts';
import { idsExhausted } from '../rejections/reject-write.ts';
import { Digest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { columnsPlain, digestEntity, part, tablePlain } from '../state/entry-digest.ts';
import type { TableState } from '../state/state.ts';
import { toCell } from '../values/cell.ts';
import { type Fields, PackedFields } from '../values/packed-fields.ts';
import type { Column, Row, Value } from '../values/value.ts';

// A table with a generated id keeps the highest id that it has ever held, given or generated, and generates the next one.
// Generated ids stay below 2^53, so that they are always numbers. Larger ids that a client gives cannot collide with them.

const idColumn = (table: TableState): Column | undefined => table.generated.find(({ generated }) => generated === 'id');

/** Whether an id will be generated for this new row. */
export function lacksId(table: TableState, row: Fields): boolean {
  const column = idColumn(table);
  if (column === undefined) return false;
  return !(row instanceof PackedFields ? row.names.includes(column.name) : Object.hasOwn(row, column.name));
}

/** The new row with the generated values of the columns that it omits. */
export function withGenerated(draft: Draft, table: TableState, row: Row): Result<Row, KernelError> {
  const complete: Record<string, Value> = Object.assign({}, row);
  for (const { name, generated } of table.generated) {
    if (Object.hasOwn(row, name)) continue;
    const value = generated === 'now' ? draft.timestamp : (table.lastId ?? 0) + 1;
    if (value > Number.MAX_SAFE_INTEGER) return err(idsExhausted(table, name));
    complete[name] = value;
  }
  return ok(complete);
}

const entity = new Digest();
/** The counter is hashed with the table's schema, so the columns are packed only once. */
const packedColumns = new WeakMap<readonly Column[], Prepacked>();

/** Raises the counter of a draft's own table to the id of a row that was just written. */
export function noteId(draft: Draft, table: TableState, row: Row): void {
  const column = idColumn(table);
  const id = column && toCell('int', row[column.name] as Value);
  if (typeof id !== 'number' || table.lastId === null || id <= table.lastId) return;
  const columns = packedColumns.get(table.columns) ?? new Prepacked(columnsPlain(table.columns));
  packedColumns.set(table.columns, columns);
  digestEntity(entity, part.table, table.key, tablePlain(table, columns));
  draft.digest.subtract(entity);
  table.lastId = id;
  digestEntity(entity, part.table, table.key, tablePlain(table, columns));
  draft.digest.add(entity);
}
