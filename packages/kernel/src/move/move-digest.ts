import { Digest, PackedWriter, type Plain, tenantKey, zeroDigest } from '@kimberlite/language/packed';
import { changeLogPlain } from '../history/change-log.ts';
import { columnsHash } from '../rows/entry-hash.ts';
import type { ProjectionState } from '../state/derived.ts';
import { constraintsPlain, indexPlain, projectionPlain, tenantPlain } from '../state/entry-digest.ts';
import { digestWithoutShares } from '../state/idempotency-window.ts';
import { lineageOf } from '../state/lineage.ts';
import { findTenant, type IndexState, type KernelState, type TableState, type TenantState } from '../state/state.ts';

// Defines which of a tenant's data a move carries. Both the copying and the digest that compares the two clusters use
// these definitions.

/** A state or a draft. */
type Holder = Omit<KernelState, 'spent' | 'metrics' | 'branch'>;

/**
 * The tenant's entry as a move carries it. Its pause is left behind, because that only shares one cluster's time among
 * its tenants.
 */
export const carriedTenant = (state: Holder, tenant: TenantState): Plain =>
  tenantPlain({
    ...tenant,
    pause: null,
    lineage: tenant.move?.phase === 'arriving' ? tenant.lineage : lineageOf(state, tenant),
  });

/** A table's constraints, indexes and projections. */
export const dependentsPlain = ({ indexes, projections }: Holder, table: TableState): readonly Plain[] => [
  constraintsPlain(table) ?? null,
  table.indexes.map((key) => indexPlain(indexes.get(key) as IndexState)),
  table.projections.map((key) => projectionPlain(projections.get(key) as ProjectionState)),
];

export function tablesOf({ tables }: Pick<KernelState, 'tables'>, tenantId: number): TableState[] {
  const prefix = tenantKey(tenantId);
  const found: TableState[] = [];
  for (const at = tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next()) found.push(at.value);
  return found;
}

/**
 * A hash of all the data that moves with a tenant, computed from the state's running digests. Revocations belong to a
 * whole cluster and differ between source and target, so only `revokedThrough` is hashed: the source's position up to
 * which they have been copied.
 */
export function moveDigest(state: Holder, tenantId: number, revokedThrough = state.revocations.position): string {
  const [input, digest] = [new PackedWriter(), new Digest()];
  const tenant = findTenant(state, tenantId);
  const log = state.changes.get(tenantKey(tenantId));
  input.plain([tenantId, revokedThrough]);
  input.plain(tenant === undefined ? null : [carriedTenant(state, tenant), tenant.rows, tenant.usedBytes]);
  input.plain(log === undefined ? null : [changeLogPlain(log), log.link.hex()]);
  // Hash the outcomes without their shares, because a target before protocol version 6 does not receive those.
  const window = state.idempotency.get(tenantKey(tenantId));
  input.lanes(window === undefined ? zeroDigest : digestWithoutShares(window));
  input.hash(digest, zeroDigest);
  for (const table of tablesOf(state, tenantId)) {
    input.reset().plain([table.name, table.keyPlaces, table.created, table.lastId]);
    for (const dependents of dependentsPlain(state, table)) input.plain(dependents);
    for (const hash of [columnsHash(table.columns), table.digest]) input.lanes(hash);
    input.hash(digest, digest);
  }
  return digest.hex();
}
