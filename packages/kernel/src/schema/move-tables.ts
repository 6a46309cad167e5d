import { Digest, intKey, keyPart, namedKey, tags, tenantKey } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import { digestEntity, part } from '../rows/entry-hash.ts';
import { type MoveTableKind, moveTableColumns, moveTableKinds } from '../rows/internal-tables.ts';
import { tablePlain } from '../state/entry-digest.ts';
import type { KernelState, TableState } from '../state/state.ts';
import { addClusterTable, putClusterRow } from './cluster-tables.ts';
import { newTable } from './schema.ts';

// A move keeps its working data in hidden tables of tenant 0, which stands for the cluster. As tables, they are covered
// by checkpoints, audits and savepoints. As they are not the moving tenant's, they affect neither its quotas nor the
// check that its data is unchanged since a mutation ran. The rows are outside the budget, because a full cluster is a
// reason to move a tenant.

/** The places of `moveTableColumns`. */
export const movePlaces = { sequence: 0, table: 1, textWork: 2, data: 3 } as const;

const hash = new Digest();

export const findMoveTable = (
  { tables }: Pick<KernelState, 'tables'>,
  kind: MoveTableKind,
  tenantId: number,
): TableState | undefined => tables.get(namedKey(0, kind + tenantId));

/**
 * The tenants in the phase `leaving`. It finds them by their journals, because a cluster can have very many finished
 * moves.
 */
export function leavingTenants({ tables }: Pick<KernelState, 'tables'>): number[] {
  const prefix = `${tenantKey(0)}$journal`;
  const found: number[] = [];
  for (const at = tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next())
    found.push(Number.parseInt(at.key.slice(prefix.length), 10));
  return found;
}

/**
 * Whether the tenant is still being copied to this cluster. Its rows were then read at different times, and may violate
 * its constraints. The test looks for the move's `$fragments` table, which works during decoding too, because tenant 0
 * is decoded first.
 */
export const isUnfinishedCopy = (state: Pick<KernelState, 'tables'>, tenantId: number): boolean =>
  findMoveTable(state, '$fragments', tenantId) !== undefined;

/** The table as this draft may change it, created if it is missing. */
export function ownMoveTable(draft: Draft, kind: MoveTableKind, tenantId: number): TableState {
  const found = findMoveTable(draft, kind, tenantId);
  if (found !== undefined) return draft.ownTable(found);
  const keyPlaces = [kind === '$redefined' ? movePlaces.table : movePlaces.sequence];
  const table = newTable({ tenantId: 0, name: kind + tenantId, columns: moveTableColumns, keyPlaces, created: 0 });
  return addClusterTable(draft, table);
}

/** Adds or replaces a row. `data` may be a byte string. */
export function putMoveRow(
  draft: Draft,
  own: TableState,
  sequence: number,
  name: string,
  data: string | Uint8Array,
  textWork = 0,
): void {
  const key = own.inKey[movePlaces.sequence] ? intKey(sequence) : keyPart('text', false, name);
  putClusterRow(draft, own, key, (writer) => {
    writer.cell(sequence);
    writer.cell(name);
    writer.cell(textWork);
    if (typeof data === 'string') {
      writer.u8(tags.bytes);
      writer.byteString(data);
    } else writer.cell(data);
  });
}

/** Drops the move's working tables, as far as they exist. It costs nothing per row. */
export function dropMoveTables(draft: Draft, tenantId: number, kinds: readonly MoveTableKind[] = moveTableKinds): void {
  for (const kind of kinds) {
    const table = findMoveTable(draft, kind, tenantId);
    if (table === undefined) continue;
    draft.tables = draft.tables.delete(table.key, draft.edit);
    draft.count(0, -digestEntity(hash, part.table, table.key, tablePlain(table)));
    draft.digest.subtract(hash);
    draft.digest.subtract(table.digest);
    draft.forget();
  }
}
