import { tenantKey } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import { replaceExpiries } from '../draft/expiry.ts';
import type { TableState, TenantState } from '../state/state.ts';
import { type Edit, forkBranch } from '../storage/collections/ordered-map.ts';

// Lets the primary run its next op on top of the previous op's uncommitted writes. The previous fork cannot be used
// directly, because commits have since changed the pages that it reads. Instead its writes and totals are moved to a
// new fork of the applied state. The cost depends on the number of changed tables, not rows.

const isWritten = ({ edit }: { readonly edit: Edit | null }): boolean => edit?.branch === forkBranch;

function carryTable(from: Draft, table: TableState, into: Draft): void {
  const own = into.ownTable(into.tables.get(table.key) as TableState);
  own.rows = table.rows.carriedOnto(own.rows);
  own.rowBytes = table.rowBytes;
  own.lastId = table.lastId;
  Object.assign(own.digest, table.digest);
  replaceExpiries(into, own, table.expiries.carriedOnto(own.expiries));
  for (const index of table.indexes.map((key) => from.indexOf(key)).filter(isWritten)) {
    const ownIndex = into.ownIndex(into.indexOf(index.key));
    ownIndex.entries = index.entries.carriedOnto(ownIndex.entries);
    ownIndex.entryBytes = index.entryBytes;
  }
  for (const { key, view, groupBytes } of table.projections.map((each) => from.projectionOf(each)).filter(isWritten)) {
    const projection = into.ownProjection(into.projectionOf(key));
    const { rows } = projection.view;
    rows.groups = view.rows.groups.carriedOnto(rows.groups);
    rows.frequencies = view.rows.frequencies.carriedOnto(rows.frequencies);
    projection.groupBytes = groupBytes;
  }
}

/**
 * Gives `into` the rows that the last op of `from` has written, with all that follows from them. The tenant must be in
 * `into` as that op found it. `from` is unusable afterwards.
 */
export function carryWrites(from: Draft, into: Draft, tenantId: number): void {
  const prefix = tenantKey(tenantId);
  for (const at = from.tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next())
    if (at.value.rows.hasForkedWrites) carryTable(from, at.value, into);
  const { usedBytes, rows, rate } = from.tenant(tenantId) as TenantState;
  const tenant = into.ownTenant(tenantId);
  into.count(tenantId, usedBytes - tenant.usedBytes, rows - tenant.rows);
  tenant.rate = rate;
  into.position = from.position;
}
