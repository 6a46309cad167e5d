import { nestingMax } from '@kimberlite/base';
import { type ChangeFilter, isRecord, type Where } from '@kimberlite/kernel';
import { validateQuery } from '@kimberlite/wire/client';
import { KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import { toIsoTime, toMicros } from './dates.ts';

// Rewrites what callers may pass into what the cluster accepts. The input is not yet validated: anything malformed
// passes through unchanged, so that validation words the error. The caller's objects are never modified.

/** How the conditions on one table, or on its groups, are converted. */
export interface Conditions {
  /** Converts the members of a `where`, but not the conditions nested in it. */
  readonly level: (level: unknown) => unknown;
  /** The conversion for the table that a relation, or a path to one, leads to. */
  readonly related: (path: string) => Conditions;
  /** The conversion for the `having` of this query. */
  readonly grouped: (query: object) => Conditions;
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
}

/** Returned to {@link mapRecord} to remove a member. */
export const omitted = Symbol();

const { hasOwnProperty } = Object.prototype;

/** Returns the same object if no member changes. */
export function mapRecord(record: unknown, convert: (member: unknown, name: string) => unknown): unknown {
  if (!isRecord(record)) return record;
  let copy: Record<string, unknown> | undefined;
  // Unlike `Object.keys`, this loop needs neither a list nor a lookup for each member.
  for (const name in record) {
    if (!hasOwnProperty.call(record, name)) continue;
    const member = record[name];
    const converted = convert(member, name);
    if (Object.is(converted, member)) continue;
    copy ??= { ...record };
    if (converted === omitted) delete copy[name];
    else copy[name] = converted;
  }
  return copy ?? record;
}

const mapList = (list: unknown, convert: (item: unknown) => unknown): unknown =>
  Array.isArray(list) ? list.map((item) => convert(item)) : list;

/** Well above the conditions that validation accepts. It ends the walk of a `where` that contains itself. */
const visitedConditionsMax = 2_048;

/** Converts a `where` and each one nested in it, innermost first. */
export function mapWhere(where: unknown, outermost: Conditions): unknown {
  let left = visitedConditionsMax;
  const visit = (level: unknown, conditions: Conditions, depth: number): unknown =>
    conditions.level(
      mapRecord(level, (member, name) => {
        if (--left < 0 || depth > nestingMax) return member;
        if (name === 'not') return visit(member, conditions, depth + 1);
        if (name === 'and' || name === 'or') return mapList(member, (item) => visit(item, conditions, depth + 1));
        if (!isRecord(member) || !('some' in member || 'none' in member)) return member;
        return mapRecord(member, (tested) => visit(tested, conditions.related(name), depth + 1));
      }),
    );
  return visit(where, outermost, 0);
}

/** Converts the conditions at every level of a `with`. */
function mapWith(wanted: unknown, outermost: Conditions): unknown {
  let left = visitedConditionsMax;
  const visit = (level: unknown, conditions: Conditions, depth: number): unknown =>
    mapRecord(level, (query, relation) =>
      mapRecord(query, (member, name) => {
        if (--left < 0 || depth > nestingMax) return member;
        if (name === 'where') return mapWhere(member, conditions.related(relation));
        return name === 'with' ? visit(member, conditions.related(relation), depth + 1) : member;
      }),
    );
  return visit(wanted, outermost, 0);
}

/** Applies `convert` to a bare value, or to every operand of a condition. */
function mapOperands(condition: unknown, convert: (operand: unknown) => unknown): unknown {
  if (!isRecord(condition)) return convert(condition);
  return mapRecord(condition, (operand, operator) =>
    operator === 'in' ? mapList(operand, convert) : convert(operand),
  );
}

const isoValue = (value: unknown, column: string): unknown =>
  value instanceof Date ? toIsoTime(value, column) : value;

const isoConditions: Conditions = {
  level: (level) =>
    mapRecord(level, (condition, column) =>
      column === 'not' ? condition : mapOperands(condition, (operand) => isoValue(operand, column)),
    ),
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

/** Whether both null rules match the same rows because every condition is an equality or a lower bound that null fails. */
function ignoresNullRule(where: unknown): boolean {
  if (!isRecord(where)) return false;
  for (const name in where) {
    const condition = where[name];
    if (name === 'and' || name === 'or' || name === 'not') return false;
    if (!isRecord(condition)) continue;
    for (const operator in condition) {
      if (operator !== 'eq' && ((operator !== 'gt' && operator !== 'gte') || condition[operator] === null))
        return false;
    }
  }
  return true;
}

function convertMembers<T>(input: T, conversion: Conversion, depth: number): T {
  if (!isRecord(input)) return input;
  const { value, conditions, omitsUndefined } = conversion;
  const isSql = conversion.isSql && input['nulls'] === undefined;
  // Validation applies the null rule of a query to all of its conditions.
  const hasLevels = input['with'] !== undefined || input['having'] !== undefined;
  const row = (fields: unknown): unknown =>
    mapRecord(fields, (field, column) => (field === undefined && omitsUndefined ? omitted : value(field, column)));
  // The deepest valid part is a write in a Schedule in a Transaction.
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
        const where = mapWhere(member, conditions);
        return isSql && !hasLevels && !ignoresNullRule(where) ? applyNulls(where, 'sql') : where;
      }
      case 'with':
        return mapWith(member, conditions);
      case 'having':
        return mapWhere(member, conditions.grouped(input));
      // A check always follows SQL's null rules, and must not be rewritten.
      case 'checks':
      case 'addChecks':
        return mapRecord(member, (check) => mapWhere(check, conditions));
      case 'columns':
      case 'change':
        return convertColumns(member);
      case 'expiresAt':
        return member instanceof Date ? toMicros(member, name) : member;
      case 'at':
        if (!(member instanceof Date)) return member;
        return input['type'] === 'Schedule' ? toMicros(member, name) : { timestamp: toMicros(member, name) };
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
    return convertMembers(input, conversion, 0);
  } catch (error) {
    if (error instanceof KimberliteError) throw error;
    // Only a getter or a proxy throws anything else, and validation reports it.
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
