import { type Fields, namedKey, type RowView } from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { KernelState, TableState } from '../../state/state.ts';
import { checkedKey } from './apply-row.ts';

export interface PackedRowRead {
  readonly table: TableState;
  /** Null if no row has the key. The view is valid until the next command is applied. */
  readonly row: RowView | null;
}

/**
 * Finds a row without decoding it. Returns undefined unless the name is a user's table and the fields are exactly a
 * valid primary key; `query` answers or explains every other case.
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
