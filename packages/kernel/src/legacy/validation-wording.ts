import { clip, type ProblemTexts } from '@kimberlite/language/rejections';
import { kindOf } from '@kimberlite/language/values';

// Frozen: protocol version 1 hashes these texts when an invalid command reaches the log. See version-1-wording.ts.

/** Version 1 has no other column types. */
export const typeTakes: Readonly<Record<string, string>> = {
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

export const version1Problems: ProblemTexts = {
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
