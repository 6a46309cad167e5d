import { assert } from '@kimberlite/base';
import { typeTakes } from '../values/cell.ts';
import type { KernelError } from '../error.ts';
import { clip, showKey } from './shown-values.ts';
import { defineRejection } from './stored-rejection.ts';
import type { ColumnType, Row } from '../values/value.ts';

// Every rejection and its message. Protocol version 1 hashes the messages; later versions store only the kind and the
// arguments (see stored-rejection.ts). Anything that `apply` can return must therefore be defined with a kind.

export { clip } from './shown-values.ts';
export { within } from './stored-rejection.ts';

interface TableName {
  readonly tenantId: number;
  readonly name: string;
}

/** Callers pass a whole table, of which only the name may be stored. */
function defineInTable<Args extends readonly unknown[]>(
  kind: string,
  build: (at: TableName, ...args: Args) => KernelError,
): (at: TableName, ...args: Args) => KernelError {
  const make = defineRejection<[TableName, ...Args]>(kind, build);
  return ({ tenantId, name }, ...args) => make({ tenantId, name }, ...args);
}

export const tenantNotFound = defineRejection('tenantNotFound', (tenantId: number) => ({
  code: 'TenantNotFound',
  message: `there is no tenant ${tenantId}; create it with CreateTenant or check the tenantId`,
  retryable: false,
  tenantId,
}));

export const tenantAlreadyExists = defineRejection('tenantAlreadyExists', (tenantId: number, name: string) => ({
  code: 'TenantAlreadyExists',
  message: `tenant ${tenantId} exists already, named "${name}"; use another tenantId`,
  retryable: false,
  tenantId,
}));

export const invalidTenantId = defineRejection('invalidTenantId', (tenantId: number | null) => ({
  code: 'InvalidTenantId',
  message: `tenantId must be a whole number from 1 to 2^53-1${tenantId === null ? '' : `, not ${tenantId}`}`,
  retryable: false,
  tenantId,
}));

export const tableNotFound = defineRejection('tableNotFound', (tenantId: number, table: string) => ({
  code: 'TableNotFound',
  message: `tenant ${tenantId} has no table "${clip(table)}"; create it with CreateTable or look at $tables`,
  retryable: false,
  tenantId,
  table,
}));

export const tableAlreadyExists = defineRejection('tableAlreadyExists', (tenantId: number, table: string) => ({
  code: 'TableAlreadyExists',
  message: `tenant ${tenantId} has a table or projection "${table}" already; drop it first or use another name`,
  retryable: false,
  tenantId,
  table,
}));

export const indexNotFound = defineRejection('indexNotFound', (tenantId: number, index: string) => ({
  code: 'IndexNotFound',
  message: `tenant ${tenantId} has no index "${index}"; look at $indexes`,
  retryable: false,
  tenantId,
  index,
}));

export const projectionNotFound = defineRejection('projectionNotFound', (tenantId: number, projection: string) => ({
  code: 'ProjectionNotFound',
  message: `tenant ${tenantId} has no projection "${projection}"; look at $projections`,
  retryable: false,
  tenantId,
  projection,
}));

export const isProjection = defineRejection('isProjection', (projection: string, table: string) =>
  stateTransitionFailed(`"${projection}" is a projection: write to its table "${table}", or drop it by DropProjection`),
);

/** `problem`: why it failed; null: it is not finished. */
export const projectionNotReady = defineRejection('projectionNotReady', (projection: string, problem: string | null) =>
  problem === null
    ? {
        ...stateTransitionFailed(`projection "${projection}" has not all rows yet; $projections says when`),
        retryable: true,
      }
    : stateTransitionFailed(`projection "${projection}" failed, drop it: ${problem}`),
);

export const indexAlreadyExists = defineRejection('indexAlreadyExists', (tenantId: number, index: string) => ({
  code: 'IndexAlreadyExists',
  message: `tenant ${tenantId} has an index "${index}" already (index names are per tenant); use another name`,
  retryable: false,
  tenantId,
  index,
}));

const unknownColumn = defineInTable('columnNotFound', (at: TableName, column: string, known: string) => ({
  code: 'ColumnNotFound',
  message: `table "${at.name}" has no column "${clip(column)}"; it has ${known}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const columnNotFound = (at: TableName, column: string, known: readonly string[]): KernelError =>
  unknownColumn(at, column, clip(known.join(', ')));

export const columnAlreadyExists = defineInTable('columnAlreadyExists', (at: TableName, column: string) => ({
  code: 'ColumnAlreadyExists',
  message: `table "${at.name}" would have two columns "${column}"; use another name, or rename or drop the first`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const sessionsElsewhere = defineRejection('sessionsElsewhere', () =>
  stateTransitionFailed('$sessions shows the sessions of a running node: ask by a query, not by a command in the log'),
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
      `column "${column}" of table "${at.name}" is in ${user === 'primaryKey' ? 'the primary key' : showDerived(user)}, and stays as it is until that is dropped`,
    ),
);

const typeMismatch = (at: TableName, column: string, expected: string, got: string): KernelError => ({
  code: 'TypeMismatch',
  message: `column "${column}" of table "${at.name}" takes ${expected}, not ${clip(got)}`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
  expected,
  got,
});

/** `use`: `index`, or the part of a query that compares values, such as `orderBy`. */
export const jsonHasNoOrder = defineInTable('jsonHasNoOrder', (at: TableName, column: string, use: string) => ({
  ...typeMismatch(at, column, 'values that have an order', 'json'),
  message: `column "${column}" of table "${at.name}" is json, which has no order and cannot be used for ${use === 'index' ? 'an index' : use}; use another column`,
}));

export const notNullViolation = defineInTable('notNullViolation', (at: TableName, column: string) => ({
  code: 'NotNullViolation',
  message: `column "${column}" of table "${at.name}" is not nullable and has no default; give it a value`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  column,
}));

export const duplicateKey = defineInTable('duplicateKey', (at: TableName, key: Row, version: number) => ({
  code: 'DuplicateKey',
  message: `table "${at.name}" has a row ${showKey(key)} already; use Update or Upsert to change it`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  key,
  version,
}));

export const uniqueViolation = defineInTable('uniqueViolation', (at: TableName, index: string, key: Row) => ({
  code: 'UniqueViolation',
  message: `unique index "${index}" of table "${at.name}" has ${showKey(key)} already; change the value, or the other row first`,
  retryable: false,
  tenantId: at.tenantId,
  table: at.name,
  index,
  key,
}));

export const rowNotFound = defineInTable('rowNotFound', (at: TableName, key: Row) => ({
  code: 'RowNotFound',
  message: `table "${at.name}" has no row ${showKey(key)}; use Insert or Upsert to make it`,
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
    message: `the ${typeof what === 'string' ? sizedParts[what] : `key in ${showDerived(what)}`} for table "${at.name}" takes ${bytes} bytes and may take ${bytesMax}; split it or keep large values elsewhere`,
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
        ? `there is no ${row} in ${table}${expected === null ? '' : `, so it is not at version ${expected}`}`
        : `${row} of ${table} is at version ${actual}, ${expected === 0 ? 'and should not exist' : `not ${expected}`}`;
    return versionConflict(
      at,
      key,
      expected,
      actual,
      `${found}; read ${actual === 0 ? '' : 'it '}again and decide anew`,
    );
  },
);

/** A row that exists but is not as the columns in a precondition's `where` say. */
const unmetWhere = defineInTable('columnsDiffer', (at: TableName, key: Row, columns: string, actual: number) =>
  versionConflict(
    at,
    key,
    null,
    actual,
    `row ${showKey(key)} of table "${at.name}" is not as where (${columns}) says; read it again and decide anew`,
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
  assert(use.neededBytes > 0, 'only what grows can exceed a quota');
  const owner = use.scope === 'cluster' ? 'the cluster' : 'the tenant';
  const remedy =
    use.scope === 'cluster'
      ? 'delete rows or raise the budget with SetBudget'
      : 'delete rows or raise quotaBytes with SetQuota';
  return {
    code: 'QuotaExceeded',
    message: `${owner} uses ${use.usedBytes} of ${use.limitBytes} bytes and this needs ${use.neededBytes} more; ${remedy}, then try again`,
    retryable: true,
    ...use,
  };
});

/** Of the things that a tenant may have so many of. */
export const tooMany = defineRejection('tooMany', (scope: 'rows' | 'tables', used: number, limit: number) => ({
  code: 'QuotaExceeded',
  message:
    `the tenant has ${used} ${scope} and may have ${limit}; ` +
    (scope === 'rows' ? 'delete some or raise quotaRows' : 'drop one or raise quotaTables') +
    ' with SetQuota, then try again',
  retryable: true,
  scope,
  used,
  limit,
}));

export const rateExceeded = defineRejection('rateExceeded', (commandsPerSecond: number, retryAfterMs: number) => ({
  code: 'QuotaExceeded',
  message: `the tenant has used its ${commandsPerSecond} commands of this second; try again in ${retryAfterMs} ms, or raise quotaCommandsPerSecond with SetQuota`,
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
      `the query on table "${at.name}" would look at more than ${limit} ` +
      `${bound === 'rowsExaminedMax' ? 'rows' : 'characters of text'} (${bound}); ` +
      (suggestedIndex.length > 0
        ? `create an index on (${suggestedIndex.join(', ')}), or wait until $indexes shows it as ready`
        : 'narrow it with a condition on the primary key or an indexed column; CreateProjection keeps counts and sums of many rows'),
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
  message: `the tenant of table "${at.name}" has made more than ${limit} changes since then (${bound}); ask for a later moment`,
}));

/** `oldest` null: the position is still to come. */
export const positionUnavailable = defineRejection(
  'positionUnavailable',
  ({ oldest, newest }: { oldest: number | null; newest: number }) => ({
    code: 'PositionUnavailable',
    message:
      oldest === null
        ? `the newest position here is ${newest}; ask for that or an earlier one, or again later`
        : `the change log of this tenant goes back to position ${oldest}; ask for that or a later one, or keep more with SetRetention`,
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
  stateTransitionFailed(`table "${table}" would have more than ${max} columns; drop some`),
);

export const tooManyDroppedColumns = defineRejection('tooManyDroppedColumns', (table: string, max: number) =>
  stateTransitionFailed(
    `table "${table}" has had ${max} columns, dropped ones included; copy its rows into a new table`,
  ),
);

export const tooManyIndexes = defineRejection('tooManyIndexes', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has ${max} indexes, the most it can; drop one first`),
);

export const tooManyProjections = defineRejection('tooManyProjections', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has ${max} projections, the most it can; drop one first`),
);

export const tooManyTenants = defineRejection('tooManyTenants', (max: number) =>
  stateTransitionFailed(`the cluster has ${max} tenants, the most it can; delete one first`),
);

export const tooManyTables = defineRejection('tooManyTables', (tenantId: number, max: number) =>
  stateTransitionFailed(`tenant ${tenantId} has ${max} tables, the most it can; drop one first`),
);

export const keyColumnMissing = defineRejection('keyColumnMissing', (column: string) =>
  invalidCommand(`key.${column}`, 'is missing; give every column of the primary key'),
);

export const notKeyColumn = defineRejection('notKeyColumn', (column: string) =>
  invalidCommand(`key.${column}`, 'is not in the primary key; leave it out and use ifVersion to guard'),
);

export const keyColumnSet = defineRejection('keyColumnSet', (column: string) =>
  invalidCommand(`set.${column}`, 'is in the primary key, which never changes; use Delete and Insert'),
);

export const cursorOfOtherQuery = defineRejection('cursorOfOtherQuery', () =>
  invalidCommand('cursor', 'belongs to another query; repeat that query, or start without a cursor'),
);

export const cursorOfOtherQueryOrCluster = defineRejection('cursorOfOtherQueryOrCluster', () =>
  invalidCommand('cursor', 'belongs to another query, or was issued before a restore; start without a cursor'),
);

export const positionLost = defineRejection('positionLost', (position: number, oldest: number, newest: number) => ({
  code: 'PositionUnavailable',
  message: `position ${position} is not known to be in the backup that this cluster was restored from; ask for position ${oldest} or a later one`,
  retryable: false,
  oldest,
  newest,
}));

export const projectionHasNoPast = defineRejection('projectionHasNoPast', () =>
  invalidCommand('at', 'a projection shows the present alone; ask its table'),
);

export const wrongValueType = defineInTable(
  'wrongValueType',
  (at: TableName, column: string, type: ColumnType, got: string) => typeMismatch(at, column, typeTakes[type], got),
);

export const notSummable = defineInTable('notSummable', (at: TableName, column: string, aggregate: string) =>
  typeMismatch(at, column, `no ${aggregate}: only int and float are added up`, aggregate),
);

export const wrongPrefixType = defineInTable('wrongPrefixType', (at: TableName, column: string, got: string) =>
  typeMismatch(at, column, 'prefix with text or bytes only', `prefix with ${got}`),
);

export const wrongJsonOperator = defineInTable('wrongJsonOperator', (at: TableName, column: string, operator: string) =>
  typeMismatch(at, column, 'eq, ne and in only, because json has no order', operator),
);

export const opQueryLimitReached = defineRejection('opQueryLimitReached', () => {
  const reason = 'the queries that came into the log with it have used up what they may look at together';
  const message = `The query was not answered: ${reason}. Send it again, or as a query that takes no place in the log.`;
  return { code: 'StateTransitionFailed', message, retryable: true, reason };
});

export const replyTooLarge = defineRejection('replyTooLarge', (bytesMax: number) => {
  const reason = `the outcomes of this request do not fit into a reply of ${bytesMax} bytes`;
  const message = `The query was not answered: ${reason}. Send it alone, or with a lower limit.`;
  return { code: 'StateTransitionFailed', message, retryable: false, reason };
});

/** A committed command that fails validation. Admission normally prevents this, so the details are not stored. */
export const invalidInLog = defineRejection('invalidInLog', (path: string) =>
  invalidCommand(path, 'is not valid; send it again to see the reason'),
);

/** For validation, which runs before consensus. `problem` says what is wrong and what would be right. */
export const invalidCommand = (path: string, problem: string): KernelError => ({
  code: 'InvalidCommand',
  message: `${path === '' ? 'command' : clip(path)}: ${problem}`,
  retryable: false,
  path,
});

const stateTransitionFailed = (reason: string): KernelError => ({
  code: 'StateTransitionFailed',
  message: reason,
  retryable: false,
  reason,
});
