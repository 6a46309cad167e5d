import { ok, protocolVersion, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { Command, CommandType } from '../command.ts';
import type { KernelError } from '../error.ts';
import { changeBytesMax, keyColumnsMax, retainSecondsMax } from '../limits.ts';
import { checkAlterations } from './validate-alter.ts';
import { checkColumns, checkPrimaryKey } from './validate-schema.ts';
import { checkDefinition } from './validate-projection.ts';
import { checkQuery, queryMembers, version1QueryMembers } from './validate-query.ts';
import { checkRevokeTokens, revocationProtocolVersion } from './validate-revocation.ts';
import { checkRowCommand, checkTable, rowCommandMembers } from './validate-row-command.ts';
import { checkTransaction } from './validate-transaction.ts';
import {
  checkIdempotencyId,
  checkMembers,
  checkName,
  checkNames,
  checkTenantId,
  checkTitle,
  checkWhole,
  invalid,
  type Unknowns,
} from './validate-value.ts';

type Checked = Result<Command, KernelError>;
type Base = { readonly idempotencyId?: string };

const version1Quotas = ['quotaBytes', 'quotaRows', 'quotaTables', 'quotaCommandsPerSecond'] as const;
const quotaNames = [...version1Quotas, 'idempotencyWindow'] as const;

/** The members each command may have. */
const members: Readonly<Record<CommandType, readonly string[]>> = {
  CreateTenant: ['type', 'idempotencyId', 'tenantId', 'name', ...quotaNames],
  DeleteTenant: ['type', 'idempotencyId', 'tenantId'],
  CreateTable: ['type', 'idempotencyId', 'tenantId', 'table', 'columns', 'primaryKey'],
  AlterTable: ['type', 'idempotencyId', 'tenantId', 'table', 'add', 'rename', 'drop'],
  DropTable: ['type', 'idempotencyId', 'tenantId', 'table'],
  CreateIndex: ['type', 'idempotencyId', 'tenantId', 'table', 'index', 'columns', 'unique'],
  CreateProjection: ['type', 'idempotencyId', 'tenantId', 'projection', 'table', 'where', 'groupBy', 'aggregates'],
  DropProjection: ['type', 'idempotencyId', 'tenantId', 'projection'],
  DropIndex: ['type', 'idempotencyId', 'tenantId', 'index'],
  ...rowCommandMembers,
  Transaction: ['type', 'idempotencyId', 'tenantId', 'if', 'commands'],
  Query: ['type', 'query', ...queryMembers],
  Checkpoint: ['type', 'idempotencyId'],
  Compact: ['type', 'idempotencyId'],
  SetBudget: ['type', 'idempotencyId', 'budgetBytes'],
  SetQuota: ['type', 'idempotencyId', 'tenantId', ...quotaNames],
  SetRetention: ['type', 'idempotencyId', 'tenantId', 'retainBytes', 'retainSeconds'],
  RevokeTokens: ['type', 'idempotencyId', 'tokenId', 'subject', 'expiresAt'],
};

const version1Members: typeof members = {
  ...members,
  Query: ['type', 'query', ...version1QueryMembers],
  CreateTenant: members.CreateTenant.filter((name) => name !== 'idempotencyWindow'),
  SetQuota: members.SetQuota.filter((name) => name !== 'idempotencyWindow'),
};

export const commandTypes = Object.keys(members) as readonly CommandType[];

const isCommandType = (value: unknown, version: number): value is CommandType =>
  typeof value === 'string' &&
  Object.hasOwn(members, value) &&
  (value !== 'RevokeTokens' || version >= revocationProtocolVersion);

function checkCreateTenant(value: Unknowns, base: Base): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const name = checkTitle(value['name'], 'name');
  if (!name.ok) return name;
  const quotas: { [Name in (typeof quotaNames)[number]]?: number } = {};
  for (const quota of quotaNames) {
    if (value[quota] === undefined) continue;
    const limit = checkWhole(value[quota], quota, 1, Number.MAX_SAFE_INTEGER);
    if (!limit.ok) return limit;
    quotas[quota] = limit.value;
  }
  return ok({ type: 'CreateTenant', tenantId: tenantId.value, name: name.value, ...base, ...quotas });
}

function checkCreateTable(value: Unknowns, base: Base): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const columns = checkColumns(value['columns']);
  if (!columns.ok) return columns;
  const primaryKey = checkNames(value['primaryKey'], 'primaryKey', keyColumnsMax);
  if (!primaryKey.ok) return primaryKey;
  const sound = checkPrimaryKey(columns.value, primaryKey.value);
  if (!sound.ok) return sound;
  return ok({ type: 'CreateTable', ...at.value, columns: columns.value, primaryKey: primaryKey.value, ...base });
}

function checkCreateIndex(value: Unknowns, base: Base): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const index = checkName(value['index'], 'index');
  if (!index.ok) return index;
  const columns = checkNames(value['columns'], 'columns', keyColumnsMax);
  if (!columns.ok) return columns;
  const unique = value['unique'] ?? false;
  if (typeof unique !== 'boolean') return invalid('unique', ['unique', unique]);
  return ok({ type: 'CreateIndex', ...at.value, index: index.value, columns: columns.value, unique, ...base });
}

function checkCreateProjection(value: Unknowns, base: Base, version: number): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const projection = checkName(value['projection'], 'projection');
  if (!projection.ok) return projection;
  const definition = checkDefinition(value, version);
  if (!definition.ok) return definition;
  return ok({
    type: 'CreateProjection',
    ...at.value,
    projection: projection.value,
    ...definition.value,
    ...base,
  });
}

function checkSetQuota(value: Unknowns, base: Base, version: number): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const quotas: { [Name in (typeof quotaNames)[number]]?: number | null } = {};
  for (const quota of quotaNames) {
    if (value[quota] === undefined) continue;
    const limit = value[quota] === null ? ok(null) : checkWhole(value[quota], quota, 1, Number.MAX_SAFE_INTEGER);
    if (!limit.ok) return limit;
    quotas[quota] = limit.value;
  }
  if (Object.keys(quotas).length === 0)
    return invalid('', ['emptyQuota', (version === 1 ? version1Quotas : quotaNames).join(', ')]);
  return ok({ type: 'SetQuota', tenantId: tenantId.value, ...quotas, ...base });
}

function checkSetRetention(value: Unknowns, base: Base, version: number): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const bound = (name: 'retainBytes' | 'retainSeconds', most: number): Result<number | null, KernelError> =>
    (value[name] ?? null) === null ? ok(null) : checkWhole(value[name], name, 0, most);
  const retainBytes = bound('retainBytes', version === 1 ? changeBytesMax : Number.MAX_SAFE_INTEGER);
  if (!retainBytes.ok) return retainBytes;
  const retainSeconds = bound('retainSeconds', retainSecondsMax);
  if (!retainSeconds.ok) return retainSeconds;
  const bounds = { retainBytes: retainBytes.value, retainSeconds: retainSeconds.value };
  return ok({ type: 'SetRetention', tenantId: tenantId.value, ...bounds, ...base });
}

/** `{ type: "Query", query: {…} }`, or the query's members beside the type. */
function checkQueryCommand(value: Unknowns, version: number): Checked {
  const { type: _type, query: nested, ...flat } = value;
  if (nested !== undefined && Object.keys(flat).length > 0) {
    return invalid('query', ['twoQueries']);
  }
  const query = checkQuery(nested ?? flat, version);
  return query.ok ? ok({ type: 'Query', query: query.value }) : query;
}

function checkTyped(type: CommandType, value: Unknowns, base: Base, version: number): Checked {
  switch (type) {
    case 'CreateTenant':
      return checkCreateTenant(value, base);
    case 'DeleteTenant': {
      const tenantId = checkTenantId(value['tenantId']);
      return tenantId.ok ? ok({ type, tenantId: tenantId.value, ...base }) : tenantId;
    }
    case 'CreateTable':
      return checkCreateTable(value, base);
    case 'AlterTable': {
      const at = checkTable(value);
      if (!at.ok) return at;
      const alterations = checkAlterations(value);
      return alterations.ok ? ok({ type, ...at.value, ...alterations.value, ...base }) : alterations;
    }
    case 'DropTable': {
      const at = checkTable(value);
      return at.ok ? ok({ type, ...at.value, ...base }) : at;
    }
    case 'CreateIndex':
      return checkCreateIndex(value, base);
    case 'DropIndex': {
      const tenantId = checkTenantId(value['tenantId']);
      if (!tenantId.ok) return tenantId;
      const index = checkName(value['index'], 'index');
      return index.ok ? ok({ type, tenantId: tenantId.value, index: index.value, ...base }) : index;
    }
    case 'CreateProjection':
      return checkCreateProjection(value, base, version);
    case 'DropProjection': {
      const tenantId = checkTenantId(value['tenantId']);
      if (!tenantId.ok) return tenantId;
      const projection = checkName(value['projection'], 'projection');
      return projection.ok ? ok({ type, tenantId: tenantId.value, projection: projection.value, ...base }) : projection;
    }
    case 'Insert':
    case 'Update':
    case 'Upsert':
    case 'Delete':
      return checkRowCommand(type, value, base);
    case 'Transaction':
      return checkTransaction(value, base, version);
    case 'Query':
      return checkQueryCommand(value, version);
    case 'Checkpoint':
    case 'Compact':
      return ok({ type, ...base });
    case 'SetBudget': {
      const budgetBytes = checkWhole(value['budgetBytes'], 'budgetBytes', 1, Number.MAX_SAFE_INTEGER);
      return budgetBytes.ok ? ok({ type, budgetBytes: budgetBytes.value, ...base }) : budgetBytes;
    }
    case 'SetQuota':
      return checkSetQuota(value, base, version);
    case 'SetRetention':
      return checkSetRetention(value, base, version);
    case 'RevokeTokens':
      return checkRevokeTokens(value, base);
  }
}

function check(value: unknown, version: number): Checked {
  if (!isRecord(value)) return invalid('', ['command', value]);
  const type = value['type'];
  if (!isCommandType(type, version)) {
    const types = commandTypes.filter((each) => isCommandType(each, version));
    return invalid('type', ['commandType', types.join(', '), type]);
  }
  if (type === 'Query' && value['idempotencyId'] !== undefined) {
    return invalid('idempotencyId', ['queryIdempotencyId']);
  }
  const known = checkMembers(value, '', (version === 1 ? version1Members : members)[type]);
  if (!known.ok) return known;
  if (value['idempotencyId'] === undefined) return checkTyped(type, value, {}, version);
  const idempotencyId = checkIdempotencyId(value['idempotencyId']);
  return idempotencyId.ok ? checkTyped(type, value, { idempotencyId: idempotencyId.value }, version) : idempotencyId;
}

/**
 * Validates and normalises an untrusted command. Idempotent, and never throws. Checks that need the schema (column
 * types, existence, uniqueness) run when the command is applied, after consensus.
 */
export function validate(value: unknown): Result<Command, KernelError> {
  return validateInVersion(value, protocolVersion);
}

/** Like `validate`, but rejects what came after protocol `version`, exactly as a release of that version does. */
export function validateInVersion(value: unknown, version: number): Result<Command, KernelError> {
  try {
    return check(value, version);
  } catch {
    // Only a getter or a proxy throws here, and neither is data.
    return invalid('', ['unreadable']);
  }
}
