import { assert } from '@kimberlite/base';
import { kindOf } from '../values/cell.ts';
import type { KernelError } from '../error.ts';
import { clip, scalarText, showKey } from './shown-values.ts';
import { defineRejection } from './stored-rejection.ts';
import type { Column, ColumnType, Row, Value } from '../values/value.ts';
import { invalidCommand } from './invalid-input.ts';
import { explainMismatch } from './explain-value.ts';
import { columnRules } from '../values/column-rules.ts';

// Every rejection and its message. Replicated state holds the kind and arguments (stored-rejection.ts) or, in protocol
// version 1, a frozen text (version-1-wording.ts). Anything that `apply` can return must therefore be defined with a kind.

export { invalidCommand, invalidField, invalidTenantId } from './invalid-input.ts';
export { clip } from './shown-values.ts';
export { within } from './stored-rejection.ts';

export interface TableName {
  readonly tenantId: number;
  readonly name: string;
}

/** Callers pass a whole table, of which only the name may be stored. */
export function defineInTable<Args extends readonly unknown[]>(
  kind: string,
  build: (at: TableName, ...args: Args) => KernelError,
): (at: TableName, ...args: Args) => KernelError {
  const make = defineRejection<[TableName, ...Args]>(kind, build);
  return ({ tenantId, name }, ...args) => make({ tenantId, name }, ...args);
}

export const tenantNotFound = defineRejection('tenantNotFound', (tenantId: number) => ({
  code: 'TenantNotFound',
  message: `tenant ${tenantId} does not exist; check the tenantId against $tenants`,
  retryable: false,
  tenantId,
}));

export const tenantAlreadyExists = defineRejection('tenantAlreadyExists', (tenantId: number, name: string) => ({
  code: 'TenantAlreadyExists',
  message: `tenant ${tenantId} already exists with the name "${name}"; use another tenantId`,
  retryable: false,
  tenantId,
}));

export const tableNotFound = defineRejection('tableNotFound', (tenantId: number, table: string) => ({
  code: 'TableNotFound',
  message: `tenant ${tenantId} has no table "${clip(table)}"; check the name against $tables`,
  retryable: false,
  tenantId,
  table,
}));

export const tableCreatedLater = defineRejection(
  'tableCreatedLater',
  (tenantId: number, table: string, created: number) => ({
    ...tableNotFound(tenantId, table),
    message: `table "${table}" was created at position ${created}, after the requested point; use that position or a later one`,
  }),
);

export const tableAlreadyExists = defineRejection('tableAlreadyExists', (tenantId: number, table: string) => ({
  code: 'TableAlreadyExists',
  message: `tenant ${tenantId} already has a table or projection "${table}"; use another name or drop it first`,
  retryable: false,
  tenantId,
  table,
}));

export const indexNotFound = defineRejection('indexNotFound', (tenantId: number, index: string) => ({
  code: 'IndexNotFound',
  message: `tenant ${tenantId} has no index "${index}"; check the name against $indexes`,
  retryable: false,
  tenantId,
  index,
}));

export const projectionNotFound = defineRejection('projectionNotFound', (tenantId: number, projection: string) => ({
  code: 'ProjectionNotFound',
  message: `tenant ${tenantId} has no projection "${projection}"; check the name against $projections`,
  retryable: false,
  tenantId,
  projection,
}));

export const isProjection = defineRejection('isProjection', (projection: string, table: string) =>
  stateTransitionFailed(
    `"${projection}" is a projection, not a table; use its source table "${table}", or DropProjection to drop it`,
  ),
);

/** `problem`: why it failed; null: it is not finished. */
export const projectionNotReady = defineRejection('projectionNotReady', (projection: string, problem: string | null) =>
  problem === null
    ? {
        ...stateTransitionFailed(
          `projection "${projection}" is still building; retry when $projections shows it as ready`,
        ),
        retryable: true,
      }
    : stateTransitionFailed(`projection "${projection}" failed to build and must be dropped: ${problem}`),
);

export const indexAlreadyExists = defineRejection('indexAlreadyExists', (tenantId: number, index: string) => ({
  code: 'IndexAlreadyExists',
  message: `tenant ${tenantId} already has an index "${index}" (index names are per tenant); use another name`,
  retryable: false,
  tenantId,
  index,
}));

const unknownColumn = defineInTable('columnNotFound', (at: TableName, column: string, known: string) => ({
  code: 'ColumnNotFound',
  message: `unknown column "${clip(column)}" for table "${at.name}"; available columns: ${known}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const columnNotFound = (at: TableName, column: string, known: readonly string[]): KernelError =>
  unknownColumn(at, column, clip(known.join(', ')));

export const columnAlreadyExists = defineInTable('columnAlreadyExists', (at: TableName, column: string) => ({
  code: 'ColumnAlreadyExists',
  message: `table "${at.name}" would have two columns named "${column}"; use another name, or rename or drop the other column`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const sessionsElsewhere = defineRejection('sessionsElsewhere', () =>
  stateTransitionFailed('$sessions cannot be read by a Query command; use an ordinary query'),
);

/** The index or projection that something belongs to. */
export interface DerivedName {
  readonly kind: 'index' | 'projection';
  readonly name: string;
}

const showDerived = ({ kind, name }: DerivedName): string => `${kind} "${name}"`;

export const columnInUse = defineInTable(
  'columnInUse',
  (at: TableName, column: string, user: DerivedName | 'primaryKey') =>
    stateTransitionFailed(
      user === 'primaryKey'
        ? `column "${column}" of table "${at.name}" is in the primary key and cannot be dropped; copy the rows to a table with another key`
        : `column "${column}" of table "${at.name}" is used by ${showDerived(user)}; drop the ${user.kind} first`,
    ),
);

export const typeMismatch = (
  at: TableName,
  column: string,
  { expected, got }: { readonly expected: string; readonly got: string },
  problem: string,
): KernelError => ({
  code: 'TypeMismatch',
  message: `column "${column}" of table "${at.name}" ${problem}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
  expected,
  got,
});

/** `use`: `index`, or the part of a query that compares values, such as `orderBy`. */
export const jsonHasNoOrder = defineInTable('jsonHasNoOrder', (at: TableName, column: string, use: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'values that have an order', got: 'json' },
    `is json, which has no order and cannot be used for ${use === 'index' ? 'an index' : use}; use another column`,
  ),
);

export const notNullViolation = defineInTable('notNullViolation', (at: TableName, column: string) => ({
  code: 'NotNullViolation',
  message: `column "${column}" of table "${at.name}" is not nullable, but its value is null or missing; provide a value`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const duplicateKey = defineInTable('duplicateKey', (at: TableName, key: Row, version: number) => ({
  code: 'DuplicateKey',
  message: `table "${at.name}" already has a row with ${showKey(key)}; use Update or Upsert to change it`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
  version,
}));

export const uniqueViolation = defineInTable('uniqueViolation', (at: TableName, index: string, key: Row) => ({
  code: 'UniqueViolation',
  message: `unique index "${index}" of table "${at.name}" would have two rows with ${showKey(key)}; change the value in one of them`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  index,
  key,
}));

export const rowNotFound = defineInTable('rowNotFound', (at: TableName, key: Row) => ({
  code: 'RowNotFound',
  message: `table "${at.name}" has no row with ${showKey(key)}; check the key, or whether the row was deleted or has expired`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
}));

const sizedParts = { row: 'row', schema: 'schema', primaryKey: 'primary key' } as const;

export const rowTooLarge = defineInTable(
  'rowTooLarge',
  (at: TableName, what: keyof typeof sizedParts | DerivedName, bytes: number, bytesMax: number) => ({
    code: 'RowTooLarge',
    message: `the ${typeof what === 'string' ? sizedParts[what] : `key in ${showDerived(what)}`} for table "${at.name}" is ${bytes} bytes, over the limit of ${bytesMax}; use ${what === 'schema' ? 'smaller defaults' : what === 'row' ? 'smaller values or several rows' : 'shorter values in its columns'}`,
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    bytes,
    bytesMax,
  }),
);

/** `expected` 0: no such row; null: one of any version. */
export const preconditionFailed = defineInTable(
  'preconditionFailed',
  (at: TableName, key: Row, expected: number | null, actual: number) => {
    const [row, table] = [`row ${showKey(key)}`, `table "${at.name}"`];
    const found =
      actual === 0
        ? `${row} of ${table} does not exist (expected ${expected === null ? 'it to exist' : `version ${expected}`})`
        : `${row} of ${table} is at version ${actual} (expected ${expected === 0 ? 'no row' : `version ${expected}`})`;
    return versionConflict(at, key, expected, actual, `${found}; read the current state before retrying`);
  },
);

/** A row that exists but is not as the columns in a precondition's `where` say. */
const unmetWhere = defineInTable('columnsDiffer', (at: TableName, key: Row, columns: string, actual: number) =>
  versionConflict(
    at,
    key,
    null,
    actual,
    `row ${showKey(key)} of table "${at.name}" does not match the precondition's where (${columns}); read the current state before retrying`,
  ),
);

export const columnsDiffer = (at: TableName, key: Row, columns: readonly string[], actual: number): KernelError =>
  unmetWhere(at, key, clip(columns.join(', ')), actual);

const versionConflict = (
  at: TableName,
  key: Row,
  expectedVersion: number | null,
  actualVersion: number,
  message: string,
): KernelError => ({
  code: 'PreconditionFailed',
  message,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
  expectedVersion,
  actualVersion,
});

export interface QuotaUse {
  readonly scope: 'cluster' | 'tenant';
  readonly usedBytes: number;
  readonly neededBytes: number;
  readonly limitBytes: number;
}

export const quotaExceeded = defineRejection('quotaExceeded', (use: QuotaUse) => {
  assert(use.neededBytes > 0, 'only growth can exceed a quota');
  const owner = use.scope === 'cluster' ? 'the cluster' : 'the tenant';
  const remedy =
    use.scope === 'cluster'
      ? 'delete rows or raise the budget with SetBudget'
      : 'delete rows or raise quotaBytes with SetQuota';
  return {
    code: 'QuotaExceeded',
    message: `${owner} uses ${use.usedBytes} of ${use.limitBytes} bytes and the command needs ${use.neededBytes} more; ${remedy}, then retry`,
    retryable: true,
    ...use,
  };
});

/** Of the things that a tenant may have so many of. */
export const tooMany = defineRejection('tooMany', (scope: 'rows' | 'tables', used: number, limit: number) => ({
  code: 'QuotaExceeded',
  message:
    `the tenant has ${used} ${scope} and its quota is ${limit}; ` +
    (scope === 'rows' ? 'delete some or raise quotaRows' : 'drop some or raise quotaTables') +
    ' with SetQuota, then retry',
  retryable: true,
  scope,
  used,
  limit,
}));

export const rateExceeded = defineRejection('rateExceeded', (commandsPerSecond: number, retryAfterMs: number) => ({
  code: 'QuotaExceeded',
  message: `the tenant reached its quota of ${commandsPerSecond} commands per second; retry in ${retryAfterMs} ms, or raise quotaCommandsPerSecond with SetQuota`,
  retryable: true,
  scope: 'rate',
  commandsPerSecond,
  retryAfterMs,
}));

/** A bound on what one query looks at, and what it counts. */
export interface QueryBound {
  readonly bound: 'rowsExaminedMax' | 'charactersExaminedMax';
  readonly limit: number;
}

export const queryTooExpensive = defineInTable(
  'queryTooExpensive',
  (at: TableName, { bound, limit }: QueryBound, suggestedIndex: readonly string[]) => ({
    code: 'QueryTooExpensive',
    message:
      `the query on table "${at.name}" would examine more than ${limit} ` +
      `${bound === 'rowsExaminedMax' ? 'rows' : 'characters of text'} (${bound}); ` +
      (suggestedIndex.length > 0
        ? `narrow it by primary key, or create an index on (${suggestedIndex.join(', ')}) and wait until it is ready (projections, system tables and queries with "at" cannot use indexes)`
        : 'narrow it with a condition on the primary key or an indexed column, or use CreateProjection for aggregates over many rows'),
    retryable: false,
    tenantId: at.tenantId,
    table: at.name,
    bound,
    limit,
    suggestedIndex,
  }),
);

/** Of a query of the past, which no condition makes cheaper: it undoes the changes of the whole tenant since then. */
export const tooFarBack = defineInTable('tooFarBack', (at: TableName, { bound, limit }: QueryBound) => ({
  ...queryTooExpensive(at, { bound, limit }, []),
  message: `reading table "${at.name}" at that point would undo more than ${limit} of the tenant's changes (${bound}); use a later "at"`,
}));

/** `oldest` null: the position is still to come. */
export const positionUnavailable = defineRejection(
  'positionUnavailable',
  ({ oldest, newest }: { oldest: number | null; newest: number }) => ({
    code: 'PositionUnavailable',
    message:
      oldest === null
        ? `the requested position or time is in the future for this replica, which is at position ${newest}; use an earlier one or retry later`
        : `the tenant's history starts at position ${oldest}; use that position or a later one (SetRetention controls how much is kept from now on)`,
    retryable: oldest === null,
    oldest,
    newest,
  }),
);

export const duplicateIdempotencyId = defineRejection(
  'duplicateIdempotencyId',
  (idempotencyId: string, firstPosition: number) => ({
    code: 'DuplicateIdempotencyId',
    message: `idempotencyId "${idempotencyId}" was used at position ${firstPosition} for a different command; use a new id for each new command`,
    retryable: false,
    idempotencyId,
    firstPosition,
  }),
);

export const tooManyColumns = defineRejection('tooManyColumns', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" would exceed the limit of ${max} columns; add fewer or drop some`),
);

export const tooManyDroppedColumns = defineRejection('tooManyDroppedColumns', (table: string, max: number) =>
  stateTransitionFailed(
    `table "${table}" would exceed the limit of ${max} columns including dropped ones; copy its rows to a new table`,
  ),
);

export const tooManyIndexes = defineRejection('tooManyIndexes', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has reached the limit of ${max} indexes; drop one first`),
);

export const tooManyProjections = defineRejection('tooManyProjections', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has reached the limit of ${max} projections; drop one first`),
);

export const tooManyTenants = defineRejection('tooManyTenants', (max: number) =>
  stateTransitionFailed(`the cluster has reached the limit of ${max} tenants; delete one first`),
);

export const tooManyRevocations = defineRejection('tooManyRevocations', (max: number) =>
  stateTransitionFailed(
    `the cluster has reached the limit of ${max} revocations, and none can be pruned yet; rotate the signing key to invalidate the token`,
  ),
);

export const tooManyTables = defineRejection('tooManyTables', (tenantId: number, max: number) =>
  stateTransitionFailed(`tenant ${tenantId} has reached the limit of ${max} tables; drop one first`),
);

export const keyColumnMissing = defineRejection('keyColumnMissing', (column: string) =>
  invalidCommand(`key.${column}`, 'is missing; specify every primary key column'),
);

export const notKeyColumn = defineRejection('notKeyColumn', (column: string) =>
  invalidCommand(
    `key.${column}`,
    'is not in the primary key; remove it from key (to check its value, use where in a transaction precondition)',
  ),
);

export const keyColumnSet = defineRejection('keyColumnSet', (column: string) =>
  invalidCommand(
    `set.${column}`,
    'is in the primary key and cannot be updated; remove it from set, or delete the row and insert a new one',
  ),
);

export const cursorOfOtherQuery = defineRejection('cursorOfOtherQuery', () =>
  invalidCommand(
    'cursor',
    'is malformed or belongs to another query; repeat the original query, or start without a cursor',
  ),
);

export const cursorOfOtherQueryOrCluster = defineRejection('cursorOfOtherQueryOrCluster', () =>
  invalidCommand(
    'cursor',
    'is malformed, belongs to another query, or was issued before a restore; start without a cursor',
  ),
);

export const positionLost = defineRejection('positionLost', (position: number, oldest: number, newest: number) => ({
  code: 'PositionUnavailable',
  message: `position ${position} is not known to be in the backup that this cluster was restored from; use position ${oldest} or a later one`,
  retryable: false,
  oldest,
  newest,
}));

export const projectionHasNoPast = defineRejection('projectionHasNoPast', () =>
  invalidCommand('at', 'projections have no history; query the source table with groupBy and aggregates'),
);

const unconvertible = defineInTable(
  'wrongValueType',
  (at: TableName, column: string, type: ColumnType, got: string, text: string | null) =>
    typeMismatch(
      at,
      column,
      { expected: columnRules[type].takes, got },
      `has type ${type}: ${explainMismatch(type, got, text)}`,
    ),
);

export const wrongValueType = (at: TableName, { name, type }: Column, value: Value): KernelError =>
  unconvertible(at, name, type, kindOf(value), scalarText(value));

export const notSummable = defineInTable('notSummable', (at: TableName, column: string, aggregate: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'an int or float column', got: aggregate },
    `is not numeric; use ${aggregate} on an int or float column`,
  ),
);

export const wrongPrefixType = defineInTable('wrongPrefixType', (at: TableName, column: string, got: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'prefix with text or bytes only', got: `prefix with ${got}` },
    `cannot be matched by this prefix (${got}); use a string on a text column, or bytes (base64 in JSON) on a bytes column`,
  ),
);

export const wrongJsonOperator = defineInTable('wrongJsonOperator', (at: TableName, column: string, operator: string) =>
  typeMismatch(
    at,
    column,
    { expected: 'eq, ne and in only, because json has no order', got: operator },
    `is json, which has no order and does not support ${operator}; use eq, ne or in`,
  ),
);

export const opQueryLimitReached = defineRejection('opQueryLimitReached', () => {
  const reason = 'earlier Query commands in the same op reached the shared work limit';
  const message = `${reason}; retry, or use an ordinary query`;
  return { code: 'StateTransitionFailed', message, retryable: true, reason };
});

export const replyTooLarge = defineRejection('replyTooLarge', (bytesMax: number) => {
  const reason = `the results of this request exceed the reply limit of ${bytesMax} bytes`;
  const message = `${reason}; send the query alone or lower its limit`;
  return { code: 'StateTransitionFailed', message, retryable: false, reason };
});

export const erasedAnswer = defineRejection('erasedAnswer', () => ({
  ...stateTransitionFailed(
    'the stored result of this query was erased after a tenant was deleted; send the query again',
  ),
  retryable: true,
}));

export const erasedRejection = defineRejection('erasedRejection', (blanked: KernelError) => ({
  ...blanked,
  message: `the command was rejected with ${blanked.code} and changed nothing; the details were erased after a tenant was deleted`,
}));

/** A committed command that fails validation. Admission normally prevents this, so the details are not stored. */
export const invalidInLog = defineRejection('invalidInLog', (path: string) =>
  invalidCommand(path, 'is not valid; send it again to see the reason'),
);

export const stateTransitionFailed = (reason: string): KernelError => ({
  code: 'StateTransitionFailed',
  message: reason,
  retryable: false,
  reason,
});
