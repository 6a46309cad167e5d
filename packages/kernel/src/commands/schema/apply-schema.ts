import { assert } from '@kimberlite/base';
import {
  type CreateTable,
  type CreateTenant,
  type DeleteTenant,
  type DropTable,
  type KernelError,
  type SetQuota,
  type SetRetention,
  tablesPerTenantMax,
  tenantsMax,
} from '@kimberlite/language';
import { Digest, namedKey, tenantKey } from '@kimberlite/language/packed';
import { changeTenant } from '../../draft/change-tenant.ts';
import type { Draft } from '../../draft/draft.ts';
import { eraseTenantNames } from '../../draft/erase-outcomes.ts';
import { forgetTimer } from '../../draft/expiry.ts';
import { countWindow } from '../../draft/idempotency.ts';
import { tableReferenced } from '../../rejections/reject-constraint.ts';
import { moveConflict } from '../../rejections/reject-move.ts';
import { tooMany, tooManyTables, tooManyTenants } from '../../rejections/reject-quota.ts';
import { tableAlreadyExists, tenantAlreadyExists, tenantNotFound } from '../../rejections/reject-schema.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { internalColumns, isInternalTable } from '../../rows/internal-tables.ts';
import { copiedTablesMax, noteRedefined } from '../../schema/journal.ts';
import { linkedTable } from '../../schema/relations.ts';
import { newTable } from '../../schema/schema.ts';
import { tablePlain, tenantPlain } from '../../state/entry-digest.ts';
import type { TableParts } from '../../state/make-table.ts';
import { makeTenant, type Rate, type TableState } from '../../state/state.ts';
import { dropChangeLog, recordChange, setRetention, tableDropped } from '../rows/record-change.ts';
import { alterTable } from './alter-table.ts';
import { forgetConstraints } from './alteration.ts';
import { removeIndex } from './apply-index.ts';
import { removeProjection } from './apply-projection.ts';
import { positionAfterSkip, skipPositions } from './arrival.ts';
import { parentKeys, relinkParents } from './links.ts';

type Failure = KernelError | undefined;

const entity = new Digest();

const newRate = (commandsPerSecond: number): Rate => ({ commandsPerSecond, second: 0, commands: 0, alertedSecond: 0 });

export function applyCreateTenant(draft: Draft, command: CreateTenant): Failure {
  const { tenantId, name } = command;
  assert(tenantId !== 0, 'tenant ids start at 1');
  const found = draft.tenant(tenantId);
  if (found !== undefined) return tenantAlreadyExists(tenantId, found.name);
  if (draft.tenants.size >= tenantsMax) {
    return tooManyTenants(tenantsMax);
  }
  const {
    quotaBytes = null,
    quotaRows = null,
    quotaTables = null,
    idempotencyWindow = null,
    quotaCommandsPerSecond,
  } = command;
  const rate = quotaCommandsPerSecond === undefined ? null : newRate(quotaCommandsPerSecond);
  const parts = {
    tenantId,
    name,
    quotaBytes,
    quotaRows,
    quotaTables,
    idempotencyWindow,
    rate,
    pause: null,
    // Importing a tenant makes the position jump ahead (see `arrival.ts`), and the tenant counts as created after the
    // jump. Watches refuse positions before a tenant's creation, so the skipped range need not be recorded.
    created: command.imported === true ? positionAfterSkip(draft) : draft.position,
    lineage: null,
  };
  const tenant = makeTenant(parts, draft.edit);
  const key = tenantKey(tenantId);
  const bytes = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  const full = draft.growthProblem(0, bytes);
  if (full !== undefined) return full;
  if (command.imported === true) skipPositions(draft);
  draft.tenants = draft.tenants.set(key, tenant, draft.edit);
  draft.digest.add(entity);
  draft.count(0, bytes);
  return undefined;
}

export function applyDeleteTenant(draft: Draft, command: DeleteTenant): Failure {
  const { tenantId } = command;
  assert(tenantId !== 0, 'tenant ids start at 1');
  const tenant = draft.tenant(tenantId);
  if (tenant === undefined) return tenantNotFound(tenantId);
  // Deleting a tenant during its move would leave its copy in the other cluster.
  if (tenant.move !== null) return moveConflict(tenantId, 'phase', 'it cannot be deleted while it is being moved');
  return removeTenant(draft, tenantId);
}

/** Deletes a tenant with its tables, indexes, projections, history and remembered outcomes. */
export function removeTenant(draft: Draft, tenantId: number): undefined {
  const tenant = draft.tenant(tenantId);
  assert(tenant !== undefined, 'a tenant exists until it is removed');
  const key = tenantKey(tenantId);
  const doomed: TableState[] = [];
  for (const at = draft.tables.ascend(key); at.key?.startsWith(key) === true; at.next()) doomed.push(at.value);
  assert(doomed.length <= copiedTablesMax + internalColumns.size, 'a tenant has a bounded number of tables');
  for (const table of doomed) removeTable(draft, table);
  const window = draft.idempotency.get(key);
  if (window !== undefined) {
    countWindow(draft, window, -1);
    draft.idempotency = draft.idempotency.delete(key, draft.edit);
  }
  dropChangeLog(draft, tenantId);
  assert(draft.tenant(tenantId)?.usedBytes === 0, 'a tenant without tables uses nothing');
  const bytes = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  draft.tenants = draft.tenants.delete(key, draft.edit);
  draft.digest.subtract(entity);
  draft.count(0, -bytes);
  draft.forget();
  assert(draft.tenant(tenantId) === undefined, 'a removed tenant is gone');
  assert(!draft.changes.has(key) && !draft.idempotency.has(key), 'a removed tenant leaves no history or outcomes');
  eraseTenantNames(draft);
  // The change log is gone, so only this effect makes the tenant's watches notice the deletion.
  draft.emit({ type: 'BroadcastMessage', topic: `changes/${tenantId}`, position: draft.position });
  return undefined;
}

/**
 * Quotas are part of the tenant's hashed entry, which may grow by a few bytes. That needs no free budget, so that an
 * operator can limit the tenant that filled the cluster.
 */
export function applySetQuota(draft: Draft, command: SetQuota): Failure {
  const { tenantId, quotaCommandsPerSecond: limit } = command;
  const before = draft.tenant(tenantId);
  if (before === undefined) return tenantNotFound(tenantId);
  const { quotaBytes = before.quotaBytes, quotaRows = before.quotaRows, quotaTables = before.quotaTables } = command;
  const { idempotencyWindow = before.idempotencyWindow } = command;
  const rate =
    limit === undefined
      ? before.rate
      : limit === null
        ? null
        : { ...(before.rate ?? newRate(limit)), commandsPerSecond: limit };
  return changeTenant(draft, tenantId, { quotaBytes, quotaRows, quotaTables, idempotencyWindow, rate });
}

export function applySetRetention(draft: Draft, command: SetRetention): Failure {
  if (draft.tenant(command.tenantId) === undefined) return tenantNotFound(command.tenantId);
  setRetention(draft, command.tenantId, command);
  return undefined;
}

/** Creates the table, and then adds its references and checks as an AlterTable would. There are no rows to scan. */
export function applyCreateTable(draft: Draft, command: CreateTable): Failure {
  const { tenantId, table, references = {}, checks = {} } = command;
  if (Object.keys({ ...references, ...checks }).length === 0) return createBareTable(draft, command);
  const constraints = { type: 'AlterTable', tenantId, table, addReferences: references, addChecks: checks } as const;
  return draft.atomically(() => createBareTable(draft, command) ?? alterTable(draft, constraints), null);
}

function createBareTable(draft: Draft, command: CreateTable): Failure {
  const { tenantId, table: name, primaryKey } = command;
  const tenant = draft.tenant(tenantId);
  if (tenant === undefined) return tenantNotFound(tenantId);
  if (draft.table(tenantId, name) !== undefined || draft.projections.has(namedKey(tenantId, name))) {
    return tableAlreadyExists(tenantId, name);
  }
  if (tenant.tables >= tablesPerTenantMax) {
    return tooManyTables(tenantId, tablesPerTenantMax);
  }
  if (tenant.quotaTables !== null && tenant.tables >= tenant.quotaTables) {
    return tooMany('tables', tenant.tables, tenant.quotaTables);
  }
  const id = command.columns.find(({ generated }) => generated === 'id');
  const lastId = id === undefined ? null : (id.lastId ?? 0);
  const columns = command.columns.map(({ lastId: _lastId, ...column }) => column);
  const keyPlaces = primaryKey.map((wanted) => columns.findIndex((column) => column.name === wanted));
  assert(!keyPlaces.includes(-1), 'validation saw every primary key column');
  const table = addTable(draft, { tenantId, name, columns, keyPlaces, lastId });
  if ('code' in table) return table;
  draft.ownTenant(tenantId).tables += 1;
  return undefined;
}

/** Adds an empty table if its schema fits the quota and the budget, or if it `isExempt` from them. */
export function addTable(draft: Draft, parts: Omit<TableParts, 'created'>, isExempt = false): TableState | KernelError {
  const { tenantId } = parts;
  const table = newTable({ created: draft.position, ...parts });
  assert(!draft.tables.has(table.key), 'a new table replaces none');
  table.edit = draft.edit;
  const bytes = digestEntity(entity, part.table, table.key, tablePlain(table));
  const full = isExempt ? undefined : draft.growthProblem(tenantId, bytes);
  if (full !== undefined) return full;
  draft.context.mutationWriter?.abandon();
  draft.tables = draft.tables.set(table.key, table, draft.edit);
  draft.digest.add(entity);
  draft.count(tenantId, bytes);
  return table;
}

export function applyDropTable(draft: Draft, command: DropTable): Failure {
  assert(command.tenantId !== 0, 'tenant ids start at 1');
  const table = draft.table(command.tenantId, command.table);
  if (table === undefined) return draft.missingTable(command.tenantId, command.table);
  const child = table.referrers.find((key) => key !== table.key);
  if (child !== undefined) return tableReferenced(table, linkedTable(draft, child).name);
  recordChange(draft, table, tableDropped);
  noteRedefined(draft, table.tenantId, table.name);
  relinkParents(draft, table.key, parentKeys(table), new Set(table.referrers));
  removeTable(draft, table);
  assert(draft.table(command.tenantId, command.table) === undefined, 'a dropped table is gone');
  return undefined;
}

/** Costs nothing per row, because the table keeps the sum of its rows' hashes. */
export function removeTable(draft: Draft, table: TableState): void {
  assert(draft.tables.has(table.key), 'a table is removed once');
  for (const indexKey of table.indexes) removeIndex(draft, draft.indexOf(indexKey));
  for (const key of table.projections) removeProjection(draft, draft.projectionOf(key));
  const bytes = digestEntity(entity, part.table, table.key, tablePlain(table));
  draft.tables = draft.tables.delete(table.key, draft.edit);
  forgetTimer(draft, table);
  forgetConstraints(draft, table);
  draft.digest.subtract(entity);
  draft.digest.subtract(table.digest);
  draft.forget();
  draft.count(table.tenantId, -bytes - table.rowBytes, -table.rows.size);
  const tenant = draft.ownTenant(table.tenantId);
  if (!isInternalTable(table.name)) tenant.tables -= 1;
  assert(tenant.tables >= 0 && tenant.rows >= 0 && tenant.usedBytes >= 0, 'tenant usage is never negative');
}
