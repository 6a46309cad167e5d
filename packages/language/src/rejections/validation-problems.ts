import { nestingMax } from '@kimberlite/base';
import { nameLengthMax } from '../limits/limits.ts';
import { kindOf } from '../values/cell.ts';
import { isRecord } from '../values/canonical-json.ts';
import type { ColumnType } from '../values/value.ts';
import { explainMismatch, showValue, timeProblem } from './explain-value.ts';
import { scalarText } from './shown-values.ts';

// The messages of validation. Each follows the path of the field that it is about.

const nameRule = `use 1 to ${nameLengthMax} ASCII letters, digits, "_", "-" or ".", starting with a letter or "_" (reserved: and, or, not, __proto__)`;

function describe(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (typeof value === 'bigint') return `${scalarText(value)}n`;
  if (isRecord(value)) return `an object with ${Object.keys(value).length} field(s)`;
  return showValue(kindOf(value), scalarText(value));
}

export const problemTexts = {
  /** A problem with a field that protocol version 1 does not have, so its wording is not frozen. */
  rule: (text: string): string => text,
  notInternal: (): string => 'is not an internal command type',
  aggregate: (kinds: string): string =>
    `must be "count" or an object that applies one of ${kinds} to a column, such as { "sum": "price" }`,
  aggregates: (max: number, value: unknown): string =>
    `must be an object with 1 to ${max} aggregates; got ${describe(value)}`,
  aggregateName: (): string => 'has the same name as a groupBy column; rename the aggregate',
  addedColumn: (): string => 'existing rows have no value for this column; give it a default or make it nullable ("?")',
  rename: (value: unknown): string =>
    `must be an object that maps old column names to new ones; got ${describe(value)}`,
  renameCount: (max: number): string => `must rename 1 to ${max} columns`,
  renamedAndDropped: (name: string): string =>
    `column "${name}" is both renamed and dropped; remove it from rename or drop`,
  emptyAlter: (): string => 'AlterTable has no changes; specify add, rename or drop',
  condition: (operators: string): string =>
    `must be a value or an object of operators (${operators}); to match a JSON object, use { "eq": object }`,
  inList: (max: number): string => `must be a list of at most ${max} values`,
  where: (value: unknown): string => `must be an object of conditions; got ${describe(value)}`,
  whereDepth: (max: number): string => `is nested more than ${max} levels deep; flatten it`,
  conditionCount: (max: number): string => `exceeds the limit of ${max} conditions in total; use fewer conditions`,
  conditionList: (): string => 'must be a non-empty list of conditions',
  whereColumn: (value: unknown): string =>
    `${describe(value)} is not a valid column name; filter on a column ($version and $expiresAt are allowed only in select)`,
  valueCount: (max: number): string => `exceeds the limit of ${max} values in total; use fewer values`,
  select: (max: number): string => `must be a list of 1 to ${max} column names; omit it to select all columns`,
  duplicateName: (name: string): string => `"${name}" is listed twice; remove the duplicate`,
  orderBy: (max: number): string => `must be a list of 1 to ${max} columns; omit it to sort by primary key`,
  direction: (value: unknown): string => `must be "asc" or "desc"; got ${describe(value)}`,
  moment: (value: unknown): string =>
    timeProblem(value) ??
    `must be a position, a time such as "2026-01-31T12:00Z", { position } or { timestamp } in microseconds; got ${describe(value)}`,
  query: (value: unknown): string => `a query must be an object with tenantId and table; got ${describe(value)}`,
  clusterTableTenant: (table: string): string => `${table} does not belong to a tenant; omit tenantId or use 0`,
  cursor: (): string => 'must be the cursor from an earlier page of the same query',
  flag: (value: unknown): string => `must be true or false; got ${describe(value)}`,
  systemHistory: (): string => 'system tables have no history; omit at',
  unreadable: (): string => 'a getter or proxy threw an error; pass plain data',
  twoExpiries: (): string => 'cannot be combined with expiresAt; specify only one',
  expiresAt: (value: unknown): string =>
    timeProblem(value) ??
    `must be microseconds since 1970 as an integer from 0 to 2^53-1, an ISO 8601 time or null; got ${describe(value)}`,
  columnType: (types: string, value: unknown): string =>
    `must be one of ${types}, followed by "?" if nullable; got ${describe(value)}`,
  nullDefault: (): string => 'is null, but the column is not nullable; use another default or add "?" to the type',
  defaultValue: (type: ColumnType, value: unknown): string => explainMismatch(type, kindOf(value), scalarText(value)),
  column: (value: unknown): string => `must be an object with name and type; got ${describe(value)}`,
  columns: (value: unknown): string =>
    `must be an object such as { "id": "int", "name": "text?" }; got ${describe(value)}`,
  columnCount: (max: number): string => `must define 1 to ${max} columns`,
  undefinedKey: (name: string): string => `column "${name}" is not defined; add it to columns`,
  nullableKey: (name: string): string => `column "${name}" is nullable; primary key columns must be non-nullable`,
  jsonKey: (name: string): string => `column "${name}" is json, which has no order; use text or bytes`,
  part: (value: unknown): string => `must be a command object; got ${describe(value)}`,
  partType: (types: string, value: unknown): string =>
    `must be one of ${types} in a transaction; got ${describe(value)}`,
  partTenant: (tenantId: number): string =>
    `differs from the transaction's tenantId (${tenantId}); omit it, or use a separate transaction`,
  partIdempotencyId: (): string => 'is not allowed on a command inside a transaction; set it on the transaction',
  precondition: (value: unknown): string => `must be an object with table and key; got ${describe(value)}`,
  absentRow: (): string => 'false cannot be combined with version or where, which require the row to exist; remove one',
  parts: (min: number, max: number, value: unknown): string =>
    `must be a list of ${min} to ${max} items; got ${describe(value)}`,
  name: (value: unknown): string => `${describe(value)} is not a valid name; ${nameRule}`,
  integer: (min: number, max: number, value: unknown): string =>
    `must be an integer from ${min} to ${max}; got ${describe(value)}`,
  names: (max: number, value: unknown): string => `must be a list of 1 to ${max} column names; got ${describe(value)}`,
  title: (max: number, value: unknown): string =>
    `must be a string of 1 to ${max} characters without lone surrogates; got ${describe(value)}`,
  idempotencyId: (max: number, value: unknown): string =>
    `must be a string of 1 to ${max} UTF-8 bytes without lone surrogates; got ${describe(value)}`,
  notFinite: (value: unknown): string => `${describe(value)} is not a finite number; use null for a missing value`,
  loneSurrogate: (): string => 'text must not contain lone surrogates; fix its encoding',
  notInt64: (value: unknown): string =>
    `${describe(value)} does not fit in a signed 64-bit integer; store it in a text column`,
  undefinedValue: (): string => 'is undefined; omit it or use null',
  notJson: (): string =>
    `is not valid JSON data; use only plain objects, lists, well-formed strings, finite numbers, booleans and null, at most ${nestingMax} levels deep and without "__proto__" (convert a Date with toISOString())`,
  notData: (kind: string): string => `a ${kind} is not a valid value; pass plain data`,
  row: (value: unknown): string => `must be an object that maps column names to values; got ${describe(value)}`,
  columnName: (): string => `is not a valid column name; ${nameRule}`,
  rowWidth: (max: number): string => `exceeds the limit of ${max} columns; remove those that the table does not have`,
  emptyRow: (): string => 'is empty; specify at least one column',
  unknownField: (known: string): string => `unknown field; expected one of ${known}`,
  unique: (value: unknown): string => `must be true or false; got ${describe(value)}`,
  emptyQuota: (quotas: string): string => `SetQuota has no changes; specify at least one of ${quotas}`,
  twoQueries: (): string => 'cannot be combined with top-level query fields; move them into query',
  command: (value: unknown): string => `must be an object with a type field; got ${describe(value)}`,
  commandType: (types: string, value: unknown): string => `must be one of ${types}; got ${describe(value)}`,
  queryIdempotencyId: (): string => 'is not allowed on a Query, which changes nothing; omit it',
};

export type ProblemTexts = typeof problemTexts;

/** Why a field is invalid: a key of `problemTexts` and its arguments. */
export type Problem = {
  [Kind in keyof ProblemTexts]: readonly [Kind, ...Parameters<ProblemTexts[Kind]>];
}[keyof ProblemTexts];

export const problemText = (texts: ProblemTexts, [kind, ...args]: Problem): string =>
  Reflect.apply(texts[kind], null, args);
