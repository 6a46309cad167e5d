import { isInForce, ok, type Result } from '@kimberlite/base';
import type { Delete, Insert, RowCommand, Update, Upsert } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { ttlMsMax } from '../limits/limits.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import { checkName, checkRow, checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

/** Members that are already validated. A command in a transaction inherits its tenant. */
export type Given = { readonly idempotencyId?: string; readonly tenantId?: number };

export type Check<C> = (value: Unknowns, given: Given, version: number) => Result<C, KernelError>;

interface InTable {
  readonly tenantId: number;
  readonly table: string;
}

export function checkTable(value: Unknowns, given: Given = {}): Result<InTable, KernelError> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const table = checkName(value['table'], 'table');
  return table.ok ? ok({ tenantId: tenantId.value, table: table.value }) : table;
}

// Insert, Update, Upsert and Delete are the hot path, so they are built member by member: spreading costs more than
// checking.

interface Optional {
  ifVersion?: number;
  expiresAt?: number | null;
  ttlMs?: number;
  idempotencyId?: string;
}

/** Adds to a new command the optional members that were given. */
export function addGiven(command: Optional, ifVersion: number | undefined, { idempotencyId }: Given): void {
  if (ifVersion !== undefined) command.ifVersion = ifVersion;
  if (idempotencyId !== undefined) command.idempotencyId = idempotencyId;
}

export function checkIfVersion(value: Unknowns, low: number): Result<number | undefined, KernelError> {
  const ifVersion = value['ifVersion'];
  return ifVersion === undefined ? ok(undefined) : checkWhole(ifVersion, 'ifVersion', low, Number.MAX_SAFE_INTEGER);
}

/** Checks the expiry, if one is given, and adds it to a new command. */
export function checkExpiry(command: Optional, value: Unknowns): Result<void, KernelError> {
  const { expiresAt, ttlMs } = value;
  if (expiresAt !== undefined && ttlMs !== undefined) return invalid('ttlMs', ['twoExpiries']);
  if (ttlMs !== undefined) {
    const given = checkWhole(ttlMs, 'ttlMs', 1, ttlMsMax);
    if (!given.ok) return given;
    command.ttlMs = given.value;
  } else if (expiresAt === null) command.expiresAt = null;
  else if (expiresAt !== undefined) {
    const read = typeof expiresAt === 'string' ? parseIsoTimestamp(expiresAt) : expiresAt;
    if (typeof read !== 'number' || !Number.isSafeInteger(read) || read < 0) {
      return invalid('expiresAt', ['expiresAt', expiresAt]);
    }
    command.expiresAt = read + 0;
  }
  return ok(undefined);
}

/** From protocol version 2 the row may be empty, for a table whose key is generated. */
export function checkInsert(value: Unknowns, given: Given, version: number): Result<RowCommand, KernelError> {
  const at = checkTable(value, given);
  if (!at.ok) return at;
  const { tenantId, table } = at.value;
  const row = checkRow(value['row'], 'row', isInForce('generated-columns', version));
  if (!row.ok) return row;
  const command: Insert = { type: 'Insert', tenantId, table, row: row.value };
  addGiven(command, undefined, given);
  const expiry = checkExpiry(command, value);
  return expiry.ok ? ok(command) : expiry;
}

export function checkUpsert(value: Unknowns, given: Given): Result<RowCommand, KernelError> {
  const at = checkTable(value, given);
  if (!at.ok) return at;
  const { tenantId, table } = at.value;
  const row = checkRow(value['row'], 'row');
  if (!row.ok) return row;
  const version = checkIfVersion(value, 0);
  if (!version.ok) return version;
  const { merge = false } = value;
  if (typeof merge !== 'boolean') return invalid('merge', ['flag', merge]);
  const command: Upsert = merge
    ? { type: 'Upsert', tenantId, table, row: row.value, merge }
    : { type: 'Upsert', tenantId, table, row: row.value };
  addGiven(command, version.value, given);
  const expiry = checkExpiry(command, value);
  return expiry.ok ? ok(command) : expiry;
}

export function checkUpdate(value: Unknowns, given: Given): Result<RowCommand, KernelError> {
  const at = checkTable(value, given);
  if (!at.ok) return at;
  const { tenantId, table } = at.value;
  const key = checkRow(value['key'], 'key');
  if (!key.ok) return key;
  const set = checkRow(value['set'], 'set');
  if (!set.ok) return set;
  const version = checkIfVersion(value, 1);
  if (!version.ok) return version;
  const command: Update = { type: 'Update', tenantId, table, key: key.value, set: set.value };
  addGiven(command, version.value, given);
  const expiry = checkExpiry(command, value);
  return expiry.ok ? ok(command) : expiry;
}

export function checkDelete(value: Unknowns, given: Given): Result<RowCommand, KernelError> {
  const at = checkTable(value, given);
  if (!at.ok) return at;
  const { tenantId, table } = at.value;
  const key = checkRow(value['key'], 'key');
  if (!key.ok) return key;
  const version = checkIfVersion(value, 1);
  if (!version.ok) return version;
  const command: Delete = { type: 'Delete', tenantId, table, key: key.value };
  addGiven(command, version.value, given);
  return ok(command);
}
