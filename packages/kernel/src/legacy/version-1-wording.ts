import type { ColumnType, KernelError, Outcome, Row } from '@kimberlite/language';
import { storedForm } from '@kimberlite/language/commands';
import type { DerivedName, Problem, ProblemTexts, TableName } from '@kimberlite/language/rejections';
import { clip, problemText, showKey } from '@kimberlite/language/rejections';
import { kindOf } from '@kimberlite/language/values';
import type { QueryBound } from '../rejections/reject-query.ts';
import type { QuotaUse } from '../rejections/reject-quota.ts';

// Frozen: protocol version 1 hashes these texts in the session table and the idempotency windows. Changing one makes a
// replica diverge from released nodes and from its own checkpoints. The current wording is in the rejections folder.
// That includes the texts of validation, because an invalid command can reach the log.

/** The values that each column type takes, as version 1 errors describe them. That version has only these types. */
const typeTakes: Readonly<Record<string, string>> = {
  int: 'a 64-bit integer (as a decimal string beyond ±(2^53-1))',
  float: 'a finite number',
  text: 'text',
  bool: 'true or false',
  bytes: 'bytes (base64 in JSON)',
  timestamp: 'microseconds since 1970 as an integer, or ISO 8601 text such as 2026-11-23T07:05:09Z',
  json: 'a JSON value at most 32 levels deep',
};

const nameRule =
  'a name is 1 to 64 letters, digits, "_", "-" or ".", begins with a letter or "_", and is not and, or, not';

function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  return typeof value === 'string'
    ? JSON.stringify(clip(value))
    : typeof value === 'number'
      ? `${value}`
      : kindOf(value);
}

const version1Problems: ProblemTexts = {
  rule: (text) => text,
  notInternal: () => 'is no command of the cluster itself',
  aggregate: (kinds) => `must be "count" or one of ${kinds} of a column, such as { "sum": "price" }`,
  aggregates: (max, value) => `must be a record of 1 to ${max} aggregates, not ${describe(value)}`,
  aggregateName: () => 'is a column of groupBy as well',
  addedColumn: () => 'needs a default or must take null ("?"): the rows that are there have no value',
  rename: (value) => `must be a record of old names to new ones, not ${describe(value)}`,
  renameCount: (max) => `must be 1 to ${max} names`,
  renamedAndDropped: (name) => `"${name}" is to be renamed as well; do one of the two`,
  emptyAlter: () => 'alters nothing; give add, rename or drop',
  condition: (operators) => `must be a value or a record of ${operators}`,
  inList: (max) => `must be a list of at most ${max} values`,
  where: (value) => `must be a record of conditions, not ${describe(value)}`,
  whereDepth: (max) => `has more than ${max} lists and records in each other; flatten it`,
  conditionCount: (max) => `has more than ${max} conditions; split the query`,
  conditionList: () => 'must be a list of conditions',
  whereColumn: (value) => `${describe(value)} is no column; $version and the like can only be selected`,
  valueCount: (max) => `has more than ${max} values; split the query`,
  select: () => 'must be a list of column names; leave it out to get all columns',
  duplicateName: (name) => `"${name}" is there twice; name it once`,
  orderBy: (max) => `must be a list of 1 to ${max} columns; leave it out for primary key order`,
  direction: () => 'must be "asc" or "desc"',
  moment: () => 'must be a position, a time such as "2026-01-31T12:00Z", { position } or { timestamp } in microseconds',
  query: (value) => `a query must be a record with tenantId and table, not ${describe(value)}`,
  clusterTableTenant: () => 'must be left out: a session belongs to no tenant',
  cursor: () => 'must be the cursor of an earlier answer to the same query',
  flag: () => 'must be true or false',
  systemHistory: () => 'is for the rows of tables, not for the catalogue',
  unreadable: () => 'cannot be read; give plain data',
  twoExpiries: () => 'and expiresAt say the same; give one',
  expiresAt: (value) => `must be microseconds since 1970, ISO 8601 text or null, not ${describe(value)}`,
  columnType: (types, value) =>
    `must be one of ${types}, with "?" behind it when null is allowed; got ${describe(value)}`,
  nullDefault: () => 'null needs a nullable column',
  defaultValue: (type, value) => `must be ${typeTakes[type]}, not ${describe(value)}`,
  column: (value) => `must be a record with name and type, not ${describe(value)}`,
  columns: (value) => `must be a record such as { "id": "int", "name": "text?" }, not ${describe(value)}`,
  columnCount: (max) => `must be 1 to ${max} columns`,
  undefinedKey: (name) => `there is no column "${name}"; add it to columns`,
  nullableKey: (name) => `column "${name}" is nullable; a primary key column must not be`,
  jsonKey: (name) => `column "${name}" is json, which has no order; use text or bytes`,
  part: (value) => `must be a command, not ${describe(value)}`,
  partType: (types, value) => `must be one of ${types} in a transaction; got ${describe(value)}`,
  partTenant: (tenantId) => `must be ${tenantId} as the transaction's; leave it out`,
  partIdempotencyId: () => 'belongs to the transaction as a whole; give it there',
  precondition: (value) => `must be a record with table and key, not ${describe(value)}`,
  absentRow: () => 'is false, and a row that does not exist has neither version nor columns; give only one',
  parts: (min, max, value) => `must be a list of ${min} to ${max}, not ${describe(value)}`,
  name: (value) => `${nameRule}; got ${describe(value)}`,
  integer: (min, max, value) => `must be a whole number from ${min} to ${max}, not ${describe(value)}`,
  names: (max, value) => `must be a list of 1 to ${max} column names, not ${describe(value)}`,
  title: (max, value) => `must be text of 1 to ${max} characters without lone surrogates, not ${describe(value)}`,
  idempotencyId: (max) => `must be text of 1 to ${max} UTF-8 bytes without lone surrogates`,
  notFinite: () => 'numbers must be finite; use null for "no number"',
  loneSurrogate: () => 'text must not contain lone surrogates; fix its encoding',
  notInt64: () => 'integers must fit 64 bits; use text for longer ones',
  undefinedValue: () => 'is undefined; leave the member out or give null',
  notJson: () =>
    'must be null, a boolean, a finite number, text, bytes, or JSON at most 32 levels deep without "__proto__"; of a Date give toISOString()',
  notData: (kind) => `a ${kind} is not data`,
  row: (value) => `must be a record of column names to values, not ${describe(value)}`,
  columnName: () => `is no column name: ${nameRule}`,
  rowWidth: (max) => `has more than ${max} columns`,
  emptyRow: () => 'is empty; name at least one column',
  unknownField: (known) => `is not known here; known are ${known}`,
  unique: (value) => `must be true or false, not ${describe(value)}`,
  emptyQuota: (quotas) => `name what is to be set: ${quotas}`,
  twoQueries: () => 'give the query either as query or as members of the command, not both',
  command: (value) => `must be a record with a type, not ${describe(value)}`,
  commandType: (types, value) => `must be one of ${types}; got ${describe(value)}`,
  queryIdempotencyId: () => 'a Query changes nothing and takes none; leave it out',
};

interface Texts {
  readonly message: string;
  readonly reason?: string;
  readonly expected?: string;
}

const sizedParts = { row: 'row', schema: 'schema', primaryKey: 'primary key' } as const;
const showDerived = ({ kind, name }: DerivedName): string => `${kind} "${name}"`;

const tableNotFound = (tenantId: number, table: string): string =>
  `tenant ${tenantId} has no table "${clip(table)}"; create it with CreateTable or look at $tables`;

const mismatch = (at: TableName, column: string, expected: string, got: string): Texts => ({
  message: `column "${column}" of table "${at.name}" takes ${expected}, not ${clip(got)}`,
  expected,
});

const unanswered = (reason: string, fix: string): Texts => ({
  message: `The query was not answered: ${reason}. ${fix}.`,
  reason,
});

/**
 * Builds the version 1 text of each kind of rejection, from the arguments of its `defineRejection`. Kinds that version
 * 1 cannot produce are absent.
 */
const wording: Readonly<Record<string, (...args: never) => string | Texts>> = {
  tenantNotFound: (tenantId: number) =>
    `there is no tenant ${tenantId}; create it with CreateTenant or check the tenantId`,
  tenantAlreadyExists: (tenantId: number, name: string) =>
    `tenant ${tenantId} exists already, named "${name}"; use another tenantId`,
  invalidTenantId: (tenantId: number | null) =>
    `tenantId must be a whole number from 1 to 2^53-1${tenantId === null ? '' : `, not ${tenantId}`}`,
  tableNotFound,
  tableCreatedLater: tableNotFound,
  tableAlreadyExists: (tenantId: number, table: string) =>
    `tenant ${tenantId} has a table or projection "${table}" already; drop it first or use another name`,
  indexNotFound: (tenantId: number, index: string) => `tenant ${tenantId} has no index "${index}"; look at $indexes`,
  projectionNotFound: (tenantId: number, projection: string) =>
    `tenant ${tenantId} has no projection "${projection}"; look at $projections`,
  isProjection: (projection: string, table: string) =>
    `"${projection}" is a projection: write to its table "${table}", or drop it by DropProjection`,
  indexAlreadyExists: (tenantId: number, index: string) =>
    `tenant ${tenantId} has an index "${index}" already (index names are per tenant); use another name`,
  columnNotFound: (at: TableName, column: string, known: string) =>
    `table "${at.name}" has no column "${clip(column)}"; it has ${known}`,
  columnAlreadyExists: (at: TableName, column: string) =>
    `table "${at.name}" would have two columns "${column}"; use another name, or rename or drop the first`,
  sessionsElsewhere: () =>
    '$sessions shows the sessions of a running node: ask by a query, not by a command in the log',
  columnInUse: (at: TableName, column: string, user: DerivedName | 'primaryKey') =>
    `column "${column}" of table "${at.name}" is in ${user === 'primaryKey' ? 'the primary key' : showDerived(user)}, and stays as it is until that is dropped`,
  notNullViolation: (at: TableName, column: string) =>
    `column "${column}" of table "${at.name}" is not nullable and has no default; give it a value`,
  duplicateKey: (at: TableName, key: Row) =>
    `table "${at.name}" has a row ${showKey(key)} already; use Update or Upsert to change it`,
  uniqueViolation: (at: TableName, index: string, key: Row) =>
    `unique index "${index}" of table "${at.name}" has ${showKey(key)} already; change the value, or the other row first`,
  rowNotFound: (at: TableName, key: Row) =>
    `table "${at.name}" has no row ${showKey(key)}; use Insert or Upsert to make it`,
  rowTooLarge: (at: TableName, what: keyof typeof sizedParts | DerivedName, bytes: number, bytesMax: number) =>
    `the ${typeof what === 'string' ? sizedParts[what] : `key in ${showDerived(what)}`} for table "${at.name}" takes ${bytes} bytes and may take ${bytesMax}; split it or keep large values elsewhere`,
  columnsDiffer: (at: TableName, key: Row, columns: string) =>
    `row ${showKey(key)} of table "${at.name}" is not as where (${columns}) says; read it again and decide anew`,
  rateExceeded: (commandsPerSecond: number, retryAfterMs: number) =>
    `the tenant has used its ${commandsPerSecond} commands of this second; try again in ${retryAfterMs} ms, or raise quotaCommandsPerSecond with SetQuota`,
  tooFarBack: (at: TableName, { bound, limit }: QueryBound) =>
    `the tenant of table "${at.name}" has made more than ${limit} changes since then (${bound}); ask for a later moment`,
  duplicateIdempotencyId: (idempotencyId: string, firstPosition: number) =>
    `idempotencyId "${idempotencyId}" was used at position ${firstPosition} for a different command; use a new id for each new command`,
  tooManyColumns: (table: string, max: number) => `table "${table}" would have more than ${max} columns; drop some`,
  tooManyDroppedColumns: (table: string, max: number) =>
    `table "${table}" has had ${max} columns, dropped ones included; copy its rows into a new table`,
  tooManyIndexes: (table: string, max: number) =>
    `table "${table}" has ${max} indexes, the most it can; drop one first`,
  tooManyProjections: (table: string, max: number) =>
    `table "${table}" has ${max} projections, the most it can; drop one first`,
  tooManyTenants: (max: number) => `the cluster has ${max} tenants, the most it can; delete one first`,
  tooManyTables: (tenantId: number, max: number) =>
    `tenant ${tenantId} has ${max} tables, the most it can; drop one first`,
  keyColumnMissing: (column: string) => `key.${column}: is missing; give every column of the primary key`,
  notKeyColumn: (column: string) => `key.${column}: is not in the primary key; leave it out and use ifVersion to guard`,
  keyColumnSet: (column: string) => `set.${column}: is in the primary key, which never changes; use Delete and Insert`,
  cursorOfOtherQuery: () => 'cursor: belongs to another query; repeat that query, or start without a cursor',
  projectionHasNoPast: () => 'at: a projection shows the present alone; ask its table',
  projectionNotReady: (projection: string, problem: string | null) =>
    problem === null
      ? `projection "${projection}" has not all rows yet; $projections says when`
      : `projection "${projection}" failed, drop it: ${problem}`,
  preconditionFailed: (at: TableName, key: Row, expected: number | null, actual: number) =>
    actual === 0
      ? `there is no row ${showKey(key)} in table "${at.name}"${expected === null ? '' : `, so it is not at version ${expected}`}; read again and decide anew`
      : `row ${showKey(key)} of table "${at.name}" is at version ${actual}, ${expected === 0 ? 'and should not exist' : `not ${expected}`}; read it again and decide anew`,
  quotaExceeded: ({ scope, usedBytes, limitBytes, neededBytes }: QuotaUse) =>
    `the ${scope} uses ${usedBytes} of ${limitBytes} bytes and this needs ${neededBytes} more; ` +
    `delete rows or raise ${scope === 'cluster' ? 'the budget with SetBudget' : 'quotaBytes with SetQuota'}, then try again`,
  tooMany: (scope: string, used: number, limit: number) =>
    `the tenant has ${used} ${scope} and may have ${limit}; ` +
    `${scope === 'rows' ? 'delete some or raise quotaRows' : 'drop one or raise quotaTables'} with SetQuota, then try again`,
  queryTooExpensive: (at: TableName, { bound, limit }: QueryBound, suggestedIndex: readonly string[]) =>
    `the query on table "${at.name}" would look at more than ${limit} ` +
    `${bound === 'rowsExaminedMax' ? 'rows' : 'characters of text'} (${bound}); ` +
    (suggestedIndex.length > 0
      ? `create an index on (${suggestedIndex.join(', ')}), or wait until $indexes shows it as ready`
      : 'narrow it with a condition on the primary key or an indexed column; CreateProjection keeps counts and sums of many rows'),
  positionUnavailable: ({ oldest, newest }: { oldest: number | null; newest: number }) =>
    oldest === null
      ? `the newest position here is ${newest}; ask for that or an earlier one, or again later`
      : `the change log of this tenant goes back to position ${oldest}; ask for that or a later one, or keep more with SetRetention`,
  jsonHasNoOrder: (at: TableName, column: string, use: string) => ({
    message: `column "${column}" of table "${at.name}" is json, which has no order and cannot be used for ${use === 'index' ? 'an index' : use}; use another column`,
    expected: 'values that have an order',
  }),
  wrongValueType: (at: TableName, column: string, type: ColumnType, got: string) =>
    mismatch(at, column, typeTakes[type] ?? type, got),
  notSummable: (at: TableName, column: string, aggregate: string) =>
    mismatch(at, column, `no ${aggregate}: only int and float are added up`, aggregate),
  wrongPrefixType: (at: TableName, column: string, got: string) =>
    mismatch(at, column, 'prefix with text or bytes only', `prefix with ${got}`),
  wrongJsonOperator: (at: TableName, column: string, operator: string) =>
    mismatch(at, column, 'eq, ne and in only, because json has no order', operator),
  opQueryLimitReached: () =>
    unanswered(
      'the queries that came into the log with it have used up what they may look at together',
      'Send it again, or as a query that takes no place in the log',
    ),
  replyTooLarge: (bytesMax: number) =>
    unanswered(
      `the outcomes of this request do not fit into a reply of ${bytesMax} bytes`,
      'Send it alone, or with a lower limit',
    ),
  invalidField: (path: string, problem: Problem) =>
    `${path === '' ? 'command' : clip(path)}: ${problemText(version1Problems, problem)}`,
};

/** The outcome as protocol version 1 stores and sends it. Idempotent, and preserves the order of the fields. */
export function withVersion1Wording(outcome: Outcome): Outcome {
  if (outcome.ok) return outcome;
  const stored = storedForm(outcome.error);
  const build = stored && wording[stored.kind];
  if (stored === undefined || build === undefined) return outcome;
  const built: string | Texts = Reflect.apply(build, null, stored.args);
  const texts =
    typeof built === 'string' ? { message: built, ...('reason' in outcome.error && { reason: built }) } : built;
  const message = stored.at === undefined ? texts.message : `${stored.at}: ${texts.message}`;
  return { ...outcome, error: { ...outcome.error, ...texts, message } as KernelError };
}
