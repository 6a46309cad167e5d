import { tenantKey } from '@kimberlite/language/packed';
import { linkedTable, parentOf } from '../schema/relations.ts';
import type { KernelState, TableState } from '../state/state.ts';

const hasGaps = (state: KernelState, table: TableState): boolean =>
  table.rows.hasGaps ||
  table.expiries.hasGaps ||
  table.indexes.some((key) => state.indexes.get(key)?.entries.hasGaps) ||
  table.projections.some((key) => {
    const rows = state.projections.get(key)?.view.rows;
    return rows !== undefined && (rows.groups.hasGaps || rows.frequencies.hasGaps);
  });

/**
 * Whether a write to the table may have to read from disk, in the table itself or in tables linked to it by references.
 */
export function mayMiss(state: KernelState, table: TableState): boolean {
  if (table.references.some((reference) => parentOf(state, table, reference).rows.hasGaps)) return true;
  const reached = new Set([table]);
  for (const each of reached) {
    if (hasGaps(state, each)) return true;
    for (const key of each.referrers) reached.add(linkedTable(state, key));
  }
  return false;
}

export function mayTenantMiss(state: KernelState, tenantId: number): boolean {
  const prefix = tenantKey(tenantId);
  for (const at = state.tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next())
    if (hasGaps(state, at.value)) return true;
  return false;
}
