import { isInForce, ok, protocolVersion, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { ClaimKey, Command, CommandType } from '../commands/command.ts';
import { commandDefinitions, commandsIn } from '../commands/command-definitions.ts';
import type { KernelError } from '../commands/error.ts';
import { keyColumnsMax, retainSecondsMax } from '../limits/limits.ts';
import { checkAlterations } from './validate-alter.ts';
import { checkInvoke } from './validate-call.ts';
import { checkChecks, checkReferences } from './validate-constraints.ts';
import { checkColumns, checkPrimaryKey } from './validate-schema.ts';
import { checkDefinition } from './validate-projection.ts';
import { checkQuery } from './validate-query.ts';
import { checkRevokeTokens } from './validate-revocation.ts';
import { checkTable } from './validate-row-command.ts';
import { checkTransaction, partChecks } from './validate-transaction.ts';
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
import { checkWithTypes } from './validate-types.ts';
import { checkHoldWork, checkSkipTimer } from './validate-due.ts';
import { checkFreezeTenant, checkMoveTenant } from './validate-move.ts';
import { checkCarryOver } from './validate-carry-over.ts';
import { checkStoreRelease } from './validate-release.ts';
import { quotaNames, rulesIn } from './rules.ts';

type Checked = Result<Command, KernelError>;
/** The options that several commands share. */
type CommonMembers = { idempotencyId?: string; ifNotExists?: true; ifExists?: true };

function checkCreateTenant(value: Unknowns, common: CommonMembers): Checked {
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
  const { imported = false } = value;
  if (typeof imported !== 'boolean') return invalid('imported', ['flag', imported]);
  const options = { ...common, ...quotas, ...(imported && { imported }) };
  return ok({ type: 'CreateTenant', tenantId: tenantId.value, name: name.value, ...options });
}

function checkCreateTable(value: Unknowns, common: CommonMembers, version: number): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const columns = checkColumns(value['columns'], 'columns', version);
  if (!columns.ok) return columns;
  const primaryKey = checkNames(value['primaryKey'], 'primaryKey', keyColumnsMax);
  if (!primaryKey.ok) return primaryKey;
  const sound = checkPrimaryKey(columns.value, primaryKey.value);
  if (!sound.ok) return sound;
  const references = value['references'] === undefined ? undefined : checkReferences(value['references'], 'references');
  if (references?.ok === false) return references;
  const conditions = value['checks'] === undefined ? undefined : checkChecks(value['checks'], 'checks', version);
  if (conditions?.ok === false) return conditions;
  return ok({
    type: 'CreateTable',
    ...at.value,
    columns: columns.value,
    primaryKey: primaryKey.value,
    ...(references && { references: references.value }),
    ...(conditions && { checks: conditions.value }),
    ...common,
  });
}

function checkCreateIndex(value: Unknowns, common: CommonMembers): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const index = checkName(value['index'], 'index');
  if (!index.ok) return index;
  // `search: [...]` is short for these columns with `search: true`.
  const list = Array.isArray(value['search']) && value['columns'] === undefined ? 'search' : 'columns';
  const search = list === 'search' || (value['search'] ?? false);
  if (typeof search !== 'boolean') return invalid('search', ['rule', 'must be a list in place of columns, or true']);
  const columns = checkNames(value[list], list, keyColumnsMax);
  if (!columns.ok) return columns;
  const unique = value['unique'] ?? false;
  if (typeof unique !== 'boolean') return invalid('unique', ['unique', unique]);
  const { ignoreCase = false } = value;
  if (typeof ignoreCase !== 'boolean') return invalid('ignoreCase', ['flag', ignoreCase]);
  if (search && (unique || ignoreCase))
    return invalid(unique ? 'unique' : 'ignoreCase', ['rule', 'does not apply to a text index; remove it']);
  const { partialFolding = false } = value;
  if (typeof partialFolding !== 'boolean') return invalid('partialFolding', ['flag', partialFolding]);
  if (partialFolding && !ignoreCase) return invalid('partialFolding', ['rule', 'needs ignoreCase; remove it']);
  const folding = { ...(ignoreCase && { ignoreCase }), ...(partialFolding && { partialFolding }) };
  const settings = { unique, ...folding, ...(search && { search }) };
  return ok({ type: 'CreateIndex', ...at.value, index: index.value, columns: columns.value, ...settings, ...common });
}

function checkCreateProjection(value: Unknowns, common: CommonMembers, version: number): Checked {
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
    ...common,
  });
}

function checkSetQuota(value: Unknowns, common: CommonMembers, version: number): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const quotas: { [Name in (typeof quotaNames)[number]]?: number | null } = {};
  for (const quota of quotaNames) {
    if (value[quota] === undefined) continue;
    const limit = value[quota] === null ? ok(null) : checkWhole(value[quota], quota, 1, Number.MAX_SAFE_INTEGER);
    if (!limit.ok) return limit;
    quotas[quota] = limit.value;
  }
  if (Object.keys(quotas).length === 0) return invalid('', ['emptyQuota', rulesIn(version).quotaNames.join(', ')]);
  return ok({ type: 'SetQuota', tenantId: tenantId.value, ...quotas, ...common });
}

function checkSetRetention(value: Unknowns, common: CommonMembers, version: number): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const bound = (name: 'retainBytes' | 'retainSeconds', most: number): Result<number | null, KernelError> =>
    (value[name] ?? null) === null ? ok(null) : checkWhole(value[name], name, 0, most);
  const retainBytes = bound('retainBytes', rulesIn(version).retainBytesMax);
  if (!retainBytes.ok) return retainBytes;
  const retainSeconds = bound('retainSeconds', retainSecondsMax);
  if (!retainSeconds.ok) return retainSeconds;
  const bounds = { retainBytes: retainBytes.value, retainSeconds: retainSeconds.value };
  return ok({ type: 'SetRetention', tenantId: tenantId.value, ...bounds, ...common });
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

function checkDeleteTenant(value: Unknowns, common: CommonMembers): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  return tenantId.ok ? ok({ type: 'DeleteTenant', tenantId: tenantId.value, ...common }) : tenantId;
}

function checkAlterTable(value: Unknowns, common: CommonMembers, version: number): Checked {
  const at = checkTable(value);
  if (!at.ok) return at;
  const alterations = checkAlterations(value, version);
  return alterations.ok ? ok({ type: 'AlterTable', ...at.value, ...alterations.value, ...common }) : alterations;
}

function checkDropTable(value: Unknowns, common: CommonMembers): Checked {
  const at = checkTable(value);
  return at.ok ? ok({ type: 'DropTable', ...at.value, ...common }) : at;
}

function checkDropIndex(value: Unknowns, common: CommonMembers): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const index = checkName(value['index'], 'index');
  return index.ok ? ok({ type: 'DropIndex', tenantId: tenantId.value, index: index.value, ...common }) : index;
}

function checkDropProjection(value: Unknowns, common: CommonMembers): Checked {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const name = checkName(value['projection'], 'projection');
  return name.ok ? ok({ type: 'DropProjection', tenantId: tenantId.value, projection: name.value, ...common }) : name;
}

function checkSetBudget(value: Unknowns, common: CommonMembers): Checked {
  const budgetBytes = checkWhole(value['budgetBytes'], 'budgetBytes', 1, Number.MAX_SAFE_INTEGER);
  return budgetBytes.ok ? ok({ type: 'SetBudget', budgetBytes: budgetBytes.value, ...common }) : budgetBytes;
}

/** Each check receives a command that has no unknown members. */
const checks: Readonly<Record<CommandType, (value: Unknowns, common: CommonMembers, version: number) => Checked>> = {
  ...partChecks,
  CreateTenant: checkCreateTenant,
  DeleteTenant: checkDeleteTenant,
  CreateTable: checkCreateTable,
  AlterTable: checkAlterTable,
  DropTable: checkDropTable,
  CreateIndex: checkCreateIndex,
  DropIndex: checkDropIndex,
  CreateProjection: checkCreateProjection,
  DropProjection: checkDropProjection,
  Transaction: checkTransaction,
  Query: (value, _, version) => checkQueryCommand(value, version),
  Checkpoint: (_, common) => ok({ type: 'Checkpoint', ...common }),
  Compact: (_, common) => ok({ type: 'Compact', ...common }),
  SetBudget: checkSetBudget,
  SetQuota: checkSetQuota,
  SetRetention: checkSetRetention,
  RevokeTokens: checkRevokeTokens,
  ClaimKey: checkClaimKey,
  Invoke: checkInvoke,
  MoveTenant: checkMoveTenant,
  StoreRelease: checkStoreRelease,
  CarryOver: checkCarryOver,
  FreezeTenant: checkFreezeTenant,
  SkipTimer: checkSkipTimer,
  HoldWork: checkHoldWork,
};

function checkCommon({ idempotencyId, ifNotExists, ifExists }: Unknowns): Result<CommonMembers, KernelError> {
  const common: CommonMembers = {};
  if (idempotencyId !== undefined) {
    const id = checkIdempotencyId(idempotencyId);
    if (!id.ok) return id;
    common.idempotencyId = id.value;
  }
  // No command takes both `ifExists` and `ifNotExists`.
  const name = ifExists === undefined ? 'ifNotExists' : 'ifExists';
  const flag = ifExists === undefined ? ifNotExists : ifExists;
  if (flag === true) common[name] = flag;
  return flag === undefined || typeof flag === 'boolean' ? ok(common) : invalid(name, ['flag', flag]);
}

/**
 * Whether a top-level command may have `types`. The command definitions do not list that member, because it applies to
 * a whole call and is not allowed on a command inside a transaction.
 */
const takesTypes = (type: CommandType): boolean =>
  type === 'Transaction' || type === 'Schedule' || commandDefinitions[type].rows !== 'none';

function check(value: unknown, version: number): Checked {
  if (!isRecord(value)) return invalid('', ['command', value]);
  const type = value['type'] as CommandType;
  const commands = commandsIn(version);
  const allowed = commands.get(type);
  if (allowed === undefined) return invalid('type', ['commandType', [...commands.keys()].join(', '), type]);
  if (type === 'Query' && value['idempotencyId'] !== undefined) {
    return invalid('idempotencyId', ['queryIdempotencyId']);
  }
  if (value['types'] !== undefined && isInForce('definitions', version) && takesTypes(type))
    return checkWithTypes(value, (others) => check(others, version));
  const known = checkMembers(value, '', allowed);
  if (!known.ok) return known;
  const common = checkCommon(value);
  return common.ok ? checks[type](value, common.value, version) : common;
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
    // Validation throws only if the input has a getter or a proxy that throws, so reject it as not being plain data.
    return invalid('', ['unreadable']);
  }
}

function checkClaimKey(value: Unknowns): Result<ClaimKey, KernelError> {
  const tenantId = checkWhole(value['tenantId'], 'tenantId', 0, Number.MAX_SAFE_INTEGER);
  if (!tenantId.ok) return tenantId;
  const id = checkIdempotencyId(value['idempotencyId']);
  if (!id.ok) return id;
  const fingerprint = checkTitle(value['fingerprint'], 'fingerprint');
  if (!fingerprint.ok) return fingerprint;
  const claim: ClaimKey = {
    type: 'ClaimKey',
    tenantId: tenantId.value,
    idempotencyId: id.value,
    fingerprint: fingerprint.value,
  };
  if (value['firstCommandHash'] === undefined) return ok(claim);
  const hash = checkTitle(value['firstCommandHash'], 'firstCommandHash');
  return hash.ok ? ok({ firstCommandHash: hash.value, ...claim }) : hash;
}
