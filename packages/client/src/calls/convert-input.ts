import type { ChangeFilter, Where, WhereVisitor } from '@kimberlite/language';
import { isKeyword, mapList, mapRecord, omitted, VisitLimit, visitWhere } from '@kimberlite/language';
import { mapOperands } from '@kimberlite/language/queries';
import { isRecord } from '@kimberlite/language/values';
import { validateQuery } from '@kimberlite/wire/client';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { toIsoTime, toMicros } from './dates.ts';
import { withOffsets } from './zone-offsets.ts';

// Rewrites what callers may pass into what the cluster accepts. The input is not yet validated: anything malformed
// passes through unchanged, so that validation words the error. The caller's objects are never modified.

/** How the conditions on one table, or on its groups, are converted. */
export interface Conditions extends WhereVisitor {
  /** The conversion for the table that a relation, or a path to one, leads to. */
  readonly related: (path: string) => Conditions;
  /** The conversion for the `having` of this query. */
  readonly grouped: (query: object) => Conditions;
  /** The conversion for the `where` of this query, which may also name the query's computed columns. */
  readonly computing?: (query: object) => Conditions;
}

/** How the values and conditions of one table are converted. */
export interface Conversion {
  /** Converts a column's value in a row or a key. */
  readonly value: (value: unknown, column: string) => unknown;
  readonly conditions: Conditions;
  /** Whether to give SQL's null rules to a `where` that has no `nulls` beside it. */
  readonly isSql: boolean;
  /** Whether an `undefined` field of a row counts as absent. In a key it never does. */
  readonly omitsUndefined: boolean;
  /** Columns whose values and operands are never converted. */
  readonly plainColumns?: ReadonlySet<string>;
}

/** The time zones of the call that is being converted. */
const zones = new Set<string>();

/** Converts the Dates, the time zones and the conditions of counts in a record of expressions. */
function mapExpressions(expressions: unknown, conditions: Conditions, limit = new VisitLimit()): unknown {
  const convert = (given: unknown, column: string, depth: number): unknown => {
    if (!limit.admits(depth)) return given;
    const constant = isRecord(given) ? given['value'] : given;
    if (constant instanceof Date) return { cast: [toMicros(constant, column), 'timestamp'] };
    if (!isRecord(given)) return mapList(given, (item) => convert(item, column, depth + 1));
    if (given['datePart'] !== undefined)
      return withOffsets({ ...given, datePart: convert(given['datePart'], column, depth + 1) }, zones);
    return mapRecord(given, (member, name) =>
      name === 'where'
        ? visitWhere(member, conditions.related(String(given['count'])), limit)
        : convert(member, column, depth + 1),
    );
  };
  return mapRecord(expressions, (given, column) => convert(given, column, 0));
}

const conditionsFor = (conditions: Conditions, query: unknown): Conditions =>
  (isRecord(query) && query['computed'] !== undefined && conditions.computing?.(query)) || conditions;

/** Converts the conditions and expressions at every level of a `with`. */
const mapWith = (wanted: unknown, conditions: Conditions, limit = new VisitLimit(), depth = 0): unknown =>
  mapRecord(wanted, (query, relation) =>
    mapRecord(query, (member, name) => {
      if (!limit.admits(depth)) return member;
      if (name === 'where') return visitWhere(member, conditionsFor(conditions.related(relation), query), limit);
      if (name === 'computed') return mapExpressions(member, conditions.related(relation), limit);
      return name === 'with' ? mapWith(member, conditions.related(relation), limit, depth + 1) : member;
    }),
  );

const isoValue = (value: unknown, column: string): unknown =>
  value instanceof Date ? toIsoTime(value, column) : value;

const isoConditions: Conditions = {
  condition: (given, column) => mapOperands(given, (operand) => isoValue(operand, column)),
  related: () => isoConditions,
  grouped: () => isoConditions,
};

/** The conversion for tables whose column types the SDK does not know. */
export const untyped: Conversion = {
  value: isoValue,
  conditions: isoConditions,
  isSql: false,
  omitsUndefined: false,
};

/** Converts the defaults of columns, given as a list or by name. */
function convertColumns(columns: unknown): unknown {
  const convert = (column: unknown): unknown => mapRecord(column, isoValue);
  return Array.isArray(columns) ? mapList(columns, convert) : mapRecord(columns, convert);
}

/** Applies a null rule as validation does for a query, which also bounds the size of the rewritten condition. */
function applyNulls(where: unknown, nulls: unknown): Where | undefined {
  const valid = validateQuery({ tenantId: 1, table: 'any', where, nulls });
  if (!valid.ok) throw new KimberliteError(rejection(valid.error));
  return valid.value.where;
}

/**
 * Whether the `where` matches the same rows under `nulls: 'sql'` and `nulls: 'lowest'`. It does if every condition is
 * an equality, or `gt` or `gte` with a value other than null.
 */
function ignoresNullRule(where: unknown): boolean {
  if (!isRecord(where)) return false;
  for (const name in where) {
    const condition = where[name];
    if (isKeyword(name)) return false;
    if (!isRecord(condition)) continue;
    for (const operator in condition) {
      if (operator !== 'eq' && ((operator !== 'gt' && operator !== 'gte') || condition[operator] === null))
        return false;
    }
  }
  return true;
}

/** Recognises the usual write, which needs no conversion, in a fraction of the time that converting it takes. */
function isPlainWrite(input: unknown, columns: ReadonlySet<string>): boolean {
  const members = input as Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  for (const name in members) {
    const member = members[name];
    if (name === 'where') {
      if (!ignoresNullRule(member)) return false;
    } else if (typeof member !== 'object') continue;
    else if (name !== 'key' && name !== 'row' && name !== 'set' && name !== 'add') return false;
    for (const column in member) if (member[column] === undefined || !columns.has(column)) return false;
  }
  return true;
}

function convertMembers<T>(input: T, conversion: Conversion, depth: number): T {
  if (!isRecord(input)) return input;
  const { value, conditions, omitsUndefined } = conversion;
  const isSql = conversion.isSql && input['nulls'] === undefined;
  // These members can hold further conditions. The null rule is then left to validation, which applies it to all of
  // them.
  const hasLevels = (input['with'] ?? input['having'] ?? input['computed'] ?? input['assign']) !== undefined;
  const row = (fields: unknown): unknown =>
    mapRecord(fields, (field, column) => (field === undefined && omitsUndefined ? omitted : value(field, column)));
  // Stop converting below the deepest valid nesting, which is a write in a Schedule in a Transaction.
  const nested = (part: unknown): unknown =>
    depth > (input['type'] === 'Schedule' ? 1 : 0) ? part : convertMembers(part, conversion, depth + 1);
  return mapRecord(isSql && hasLevels ? { ...input, nulls: 'sql' } : input, (member, name) => {
    switch (name) {
      case 'row':
      case 'set':
      case 'min':
      case 'max':
        return row(member);
      case 'add':
        return input['type'] === 'AlterTable' ? convertColumns(member) : row(member);
      case 'rows':
        return mapList(member, row);
      case 'key':
        return mapRecord(member, value);
      case 'where': {
        const where = visitWhere(member, conditionsFor(conditions, input));
        return isSql && !hasLevels && !ignoresNullRule(where) ? applyNulls(where, 'sql') : where;
      }
      case 'with':
        return mapWith(member, conditions);
      case 'having':
        return visitWhere(member, conditionsFor(conditions, input).grouped(input));
      case 'computed':
      case 'assign':
      case 'aggregates':
        return mapExpressions(member, conditions);
      case 'groupBy':
        return mapList(member, (group) => withOffsets(group, zones));
      // Convert the values in a check constraint, but do not rewrite it for SQL's null rules, which the cluster always
      // applies to checks.
      case 'checks':
      case 'addChecks':
        return mapRecord(member, (check) => visitWhere(check, conditions));
      case 'columns':
      case 'change':
        return convertColumns(member);
      case 'expiresAt':
        return member instanceof Date ? toMicros(member, name) : member;
      case 'at':
        if (!(member instanceof Date)) return member;
        return input['type'] === 'Schedule' || input['type'] === 'StartAction'
          ? toMicros(member, name)
          : { timestamp: toMicros(member, name) };
      case 'if':
      case 'commands':
        return mapList(member, nested);
      case 'query':
        return nested(member);
      default:
        return member;
    }
  }) as T;
}

/** Converts a command, a precondition, a query or a watch filter. Throws a {@link KimberliteError} for a bad value. */
export function convertInput<T>(input: T, conversion: Conversion): T {
  try {
    const { plainColumns } = conversion;
    if (zones.size > 0) zones.clear();
    return plainColumns && isPlainWrite(input, plainColumns) ? input : convertMembers(input, conversion, 0);
  } catch (error) {
    if (error instanceof KimberliteError) throw error;
    // Any other error comes from a getter or a proxy in the input. Return the input unchanged, so that validation
    // reports it.
    return input;
  }
}

/** Applies and removes the `nulls` of a watch filter, which the cluster does not accept there. */
export function withNulls(filter: ChangeFilter & { readonly nulls?: unknown }): ChangeFilter {
  if (!isRecord(filter) || !('nulls' in filter)) return filter;
  const { nulls, ...rest }: ChangeFilter & { readonly nulls?: unknown } = filter;
  const where = nulls === undefined ? undefined : applyNulls(rest.where, nulls);
  return where === undefined ? rest : { ...rest, where };
}
