import { checkedKey } from '../commands/apply-row.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { namedKey } from '../values/key.ts';
import type { Fields } from '../values/packed-fields.ts';
import type { RowView } from '../values/row-view.ts';
import { parseFields } from '../shapes/parse-command.ts';

export interface PackedRowRead {
  readonly table: TableState;
  /** Null if no row has the key. The view is valid until the next command is applied. */
  readonly row: RowView | null;
}

/**
 * Finds a row without decoding it. Returns undefined unless the name is a user's table and the fields are exactly a valid
 * primary key; `query` answers or explains every other case.
 */
export function findPackedRow(
  { tables }: Pick<KernelState, 'tables'>,
  tenantId: number,
  name: string,
  fields: Fields,
): PackedRowRead | undefined {
  const table = tables.get(namedKey(tenantId, name));
  const key = table && checkedKey(table, parseFields(name, fields));
  return table !== undefined && typeof key === 'string' ? { table, row: table.rows.get(key) ?? null } : undefined;
}
