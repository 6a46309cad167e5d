import { isWellFormed, ok, type Result } from '@kimberlite/base';
import type { OnDelete, Reference } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { allowedValueLengthMax, allowedValuesMax, constraintsPerTableMax, keyColumnsMax } from '../limits/limits.ts';
import type { Where } from '../queries/query-types.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkMembers, checkName, checkNames, invalid } from './validate-value.ts';
import { checkWhere } from './validate-where.ts';

type Checked<T> = Result<T, KernelError>;

/** An object that maps up to `max` names to values. It may be empty. */
export function checkNamed<T>(
  value: unknown,
  path: string,
  max: number,
  checkOne: (member: unknown, path: string, name: string) => Checked<T>,
): Checked<Readonly<Record<string, T>>> {
  if (!isRecord(value) || Object.keys(value).length > max) {
    return invalid(path, ['rule', `must be an object with at most ${max} named members`]);
  }
  const named: Record<string, T> = {};
  for (const [given, member] of Object.entries(value)) {
    const name = checkName(given, path);
    if (!name.ok) return name;
    const checked = checkOne(member, `${path}.${given}`, given);
    if (!checked.ok) return checked;
    named[given] = checked.value;
  }
  return ok(named);
}

export const isOnDelete = (value: unknown): value is OnDelete =>
  value === 'restrict' || value === 'cascade' || value === 'setNull';

/** Checks a relation's name. It must not contain a dot, which separates the steps of a path. */
function checkRelationName(value: unknown, path: string): Checked<string> {
  const name = checkName(value, path);
  return name.ok && name.value.includes('.') ? invalid(path, ['rule', 'must not contain a dot']) : name;
}

function checkReference(value: unknown, path: string, name: string): Checked<Reference> {
  const own = checkRelationName(name, path);
  if (!own.ok) return own;
  if (!isRecord(value))
    return invalid(path, ['rule', 'must be an object such as { columns: ["userId"], table: "users" }']);
  const known = checkMembers(value, path, ['columns', 'table', 'onDelete', 'inverse']);
  if (!known.ok) return known;
  const columns = checkNames(value['columns'], `${path}.columns`, keyColumnsMax);
  if (!columns.ok) return columns;
  const table = checkName(value['table'], `${path}.table`);
  if (!table.ok) return table;
  const { onDelete = 'restrict' } = value;
  if (!isOnDelete(onDelete)) return invalid(`${path}.onDelete`, ['rule', 'must be "restrict", "cascade" or "setNull"']);
  const reference = { columns: columns.value, table: table.value, onDelete };
  if (value['inverse'] === undefined) return ok(reference);
  const inverse = checkRelationName(value['inverse'], `${path}.inverse`);
  return inverse.ok ? ok({ ...reference, inverse: inverse.value }) : inverse;
}

export const checkReferences = (value: unknown, path: string): Checked<Readonly<Record<string, Reference>>> =>
  checkNamed(value, path, constraintsPerTableMax, checkReference);

/**
 * Validates the condition of a check constraint. The kernel finds violations by evaluating its negation under SQL's
 * null rules, so that form must be valid too.
 */
export function checkCondition(value: unknown, path: string, version?: number): Checked<Where> {
  const where = checkWhere(value, version);
  const opposite = where.ok ? checkWhere({ not: value }, version, 'sql') : where;
  if (opposite.ok) return where;
  return invalid(path, ['rule', `is not a valid condition (${opposite.error.message})`]);
}

export const checkChecks = (value: unknown, path: string, version: number): Checked<Readonly<Record<string, Where>>> =>
  checkNamed(value, path, constraintsPerTableMax, (where, at) => checkCondition(where, at, version));

export function checkAllowedValues(value: unknown, path: string): Checked<readonly string[]> {
  const isAllowed = (each: unknown): boolean =>
    typeof each === 'string' && each.length <= allowedValueLengthMax && isWellFormed(each);
  const values = Array.isArray(value) && value.length <= allowedValuesMax ? Array.from(value as unknown[]) : [];
  if (values.length > 0 && values.every(isAllowed) && new Set(values).size === values.length)
    return ok(values as string[]);
  const rule = `must list 1 to ${allowedValuesMax} different strings of at most ${allowedValueLengthMax} characters`;
  return invalid(path, ['rule', rule]);
}
