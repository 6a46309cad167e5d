import { assert } from '@kimberlite/base';
import type { CarryOver, CreateTable, CreateTenant, KernelError } from '@kimberlite/language';
import { keyPart } from '@kimberlite/language/packed';
import { parseFields } from '@kimberlite/language/shapes';
import type { Draft } from '../../draft/draft.ts';
import { issuedIdColumns, issuedIdsTable, lostTenantColumns, lostTenantsTable } from '../../rows/internal-tables.ts';
import { addClusterTable, putClusterRow, removeClusterRow } from '../../schema/cluster-tables.ts';
import { newTable } from '../../schema/schema.ts';
import { hashOfSubject } from '../../state/revocations.ts';
import { everyToken } from '../../state/sign-outs.ts';
import { noteId } from '../rows/generated-columns.ts';
import { RowCells } from '../rows/row-cells.ts';
import { record, removeRow, writeRow } from '../rows/write-row.ts';
import { addTable, applyCreateTable, applyCreateTenant, removeTable } from '../schema/apply-schema.ts';
import { putSignOut } from './sign-out.ts';

// Restoring to an earlier point loses the tables and tenants that were created after it, but tokens, links and other
// systems may still hold their ids. So the restored state keeps a record of each, with its highest generated ids, until
// the application creates it again. No state has such a record before protocol version 6.

type Failure = KernelError | undefined;

const rowCells = new RowCells();
const tableRowKey = (name: string): string => keyPart('text', false, name);
const tenantRowKey = (tenantId: number): string => keyPart('int', false, tenantId);

/** Makes a table generate ids above `lastId`, now or once it is created. `isExempt` skips the quotas and the budget. */
export function keepIssuedIds(
  draft: Draft,
  tenantId: number,
  [name, lastId]: CarryOver['lastIds'][number],
  isExempt = false,
): Failure {
  const table = draft.table(tenantId, name);
  if (table !== undefined && table.lastId !== null) return void noteId(draft, draft.ownTable(table), lastId);
  const parts = { tenantId, name: issuedIdsTable, columns: issuedIdColumns, keyPlaces: [0] };
  const issued = draft.table(tenantId, issuedIdsTable) ?? addTable(draft, parts, isExempt);
  if ('code' in issued) return issued;
  const key = tableRowKey(name);
  const old = issued.rows.get(key) ?? null;
  if (old !== null && Number(old.cells[1]) >= lastId) return undefined;
  const invalid = rowCells.fillRow(issued, parseFields(issuedIdsTable, { table: name, lastId }), draft);
  rowCells.write(record.begin(draft.position, undefined), issued, null);
  return invalid ?? writeRow(draft, issued, key, old, isExempt);
}

/** Creates a table, which continues after the ids that are on record for its name. */
export function createTableAfterIssued(draft: Draft, command: CreateTable): Failure {
  const problem = applyCreateTable(draft, command);
  if (problem !== undefined) return problem;
  const key = tableRowKey(command.table);
  const issued = draft.table(command.tenantId, issuedIdsTable);
  const row = issued?.rows.get(key);
  const table = draft.table(command.tenantId, command.table);
  if (issued === undefined || row === undefined || table?.lastId == null) return undefined;
  noteId(draft, draft.ownTable(table), Number(row.cells[1]));
  // Drop `$issuedIds` with its last row. Even when empty, it would keep the tenant from moving to an older cluster.
  if (issued.rows.size === 1 && draft.tenant(command.tenantId)?.move === null) removeTable(draft, issued);
  else removeRow(draft, issued, key, row);
  return undefined;
}

export function recordLostTenant(draft: Draft, tenantId: number, name: string, lastIds: CarryOver['lastIds']): void {
  const parts = { tenantId: 0, name: lostTenantsTable, columns: lostTenantColumns, keyPlaces: [0], created: 0 };
  const table = draft.table(0, lostTenantsTable) ?? addClusterTable(draft, newTable(parts));
  putClusterRow(draft, draft.ownTable(table), tenantRowKey(tenantId), (writer) => {
    for (const cell of [tenantId, hashOfSubject(name), JSON.stringify(lastIds)]) writer.cell(cell);
  });
}

/**
 * Creates a tenant, which may reuse the id of a tenant that a restore lost. The lost tenant's tokens are then revoked,
 * unless an import is bringing that same tenant back. The id is not refused, because an application that picks the
 * highest id plus one would be stuck on it.
 */
export function createTenantAfterIssued(draft: Draft, command: CreateTenant): Failure {
  const { tenantId, name, imported } = command;
  const problem = applyCreateTenant(draft, command);
  if (problem !== undefined) return problem;
  const lost = draft.table(0, lostTenantsTable);
  const cells = lost?.rows.get(tenantRowKey(tenantId))?.cells;
  if (lost === undefined || cells === undefined) return undefined;
  const [, nameHash, lastIds] = cells;
  removeClusterRow(draft, draft.ownTable(lost), tenantRowKey(tenantId));
  let failure: Failure;
  for (const each of JSON.parse(String(lastIds)) as CarryOver['lastIds'])
    failure ??= keepIssuedIds(draft, tenantId, each, true);
  if (imported !== true || nameHash !== hashOfSubject(name)) {
    // Revoke the tokens that were issued before the restored cluster first started. The end of the last gap gives that
    // time, because a restored cluster takes its first position from the clock.
    const at = Math.min(draft.timestamp, draft.restored?.gaps.at(-1)?.[1] ?? Infinity);
    failure ??= putSignOut(draft, { tenantId, cells: ['tenant', everyToken, at], expiresAt: Infinity }, true);
  }
  assert(failure === undefined, "no quota applies to a lost tenant's records");
  return undefined;
}
