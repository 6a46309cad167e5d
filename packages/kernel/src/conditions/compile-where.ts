import { err, ok, protocolVersion, type Result } from '@kimberlite/base';
import type { Cell, Column, JsonValue, KernelError, Value, Where } from '@kimberlite/language';
import { isRelationCondition } from '@kimberlite/language';
import { keyPart, keyPrefix } from '@kimberlite/language/packed';
import { below, equal, type Operator, operators, operatorsOf } from '@kimberlite/language/queries';
import {
  columnRules,
  foldCase,
  type Folding,
  foldingOf,
  isJsonValue,
  isSoughtAsText,
  kindOf,
  soughtCell,
  toCell,
} from '@kimberlite/language/values';
import { relationNotAllowed } from '../rejections/reject-path.ts';
import { wrongJsonOperator, wrongOperator, wrongPrefixType } from '../rejections/reject-query.ts';
import { wrongValueType } from '../rejections/reject-row.ts';
import { columnNotFound } from '../rejections/reject-schema.ts';
import { columnNames } from '../rows/columns.ts';
import { rulesIn } from '../versions/rules.ts';
import { type Comparable, comparableOf, compareValues } from './comparable.ts';
import { operandsOf } from './decoded-test.ts';
import { parsePath, type Step } from './json-path.ts';
import { type Compound, not, type OneOf, type Predicate, testOf } from './predicate.ts';

// Compiles `where` against a table: names become places, and values become key parts for the planner and comparable
// values for the matcher. Both have the order that key.ts defines. A json column has equality only.

/** The schema that a condition is compiled against. */
export interface Readable {
  readonly tenantId: number;
  readonly name: string;
  readonly columns: readonly Column[];
  readonly places: ReadonlyMap<string, number>;
  readonly references?: readonly { readonly name: string }[];
}

type Compiled = Result<Predicate, KernelError>;

/** Compiles a member of a `where` that follows relations, and returns undefined for any other. */
type CompileRelated = (name: string, given: unknown) => Compiled | undefined;

/** Up to this many values of an `in` are compared one by one. */
const shortListMax = 8;

/**
 * Whether an `in` list is searched, by bisection or in a set, rather than compared one by one. Before protocol version
 * 3 it never is. That must not change, because the work counted for a query in the log can decide its outcome.
 */
const isSearched = (length: number, version: number): boolean => length > shortListMax && rulesIn(version).hasLongLists;

/** A column, or a path into one, with the condition's options. */
interface Target {
  readonly table: Readable;
  readonly place: number;
  readonly column: Column;
  readonly steps: readonly Step[];
  readonly ignoreCase: boolean;
  readonly folding: Folding;
  readonly version: number;
}

/**
 * Converts a value that a condition compares with to a cell, or returns undefined if it does not fit the column's type.
 * Null is accepted for every column.
 */
const cellOf = ({ column, version }: Target, value: Value): Cell | undefined =>
  value === null ? null : soughtCell(column.type, value, version);

const hasSubstrings = ({ column: { type }, version }: Target): boolean =>
  columnRules[type].hasSubstrings || isSoughtAsText(type, version);

function operandOf({ type, nullable }: Column, cell: Cell): string {
  if (type === 'json') return cell === null ? '' : (cell as string);
  return cell === null && !nullable ? '' : keyPart(type, nullable, cell);
}

const isFraction = ({ column, version }: Target, value: Value): value is number =>
  rulesIn(version).hasRichQueries && column.type === 'int' && typeof value === 'number' && !Number.isInteger(value);

function compilePrefix(target: Target, operator: Operator, value: Value): Compiled {
  const { table, place, column } = target;
  const cell = cellOf(target, value);
  if (!hasSubstrings(target) || cell === undefined || cell === null) {
    return err(wrongPrefixType(table, column.name, kindOf(value)));
  }
  const operand = keyPrefix(column.nullable, cell as string | Uint8Array);
  return ok(testOf(place, operator, operand, comparableOf(column.type, cell)));
}

/** A test of whether the column at `place` has one of the listed values. */
export function oneOf(
  place: number,
  listed: ReadonlyMap<string, Comparable>,
  version: number = protocolVersion,
): OneOf {
  const isSorted = isSearched(listed.size, version);
  const values = [...listed.values()];
  if (isSorted) values.sort(compareValues);
  return { kind: 'in', place, operands: [...listed.keys()].sort(), values, isSorted };
}

function compileIn(target: Target, given: readonly Value[]): Compiled {
  const { table, place, column } = target;
  const values = new Map<string, Comparable>();
  for (const value of given) {
    if (isFraction(target, value)) continue;
    const cell = cellOf(target, value);
    if (cell === undefined) return err(wrongValueType(table, column, value));
    const operand = operandOf(column, cell);
    // Leave out null for a non-nullable column. It matches nothing, but its empty operand would select all keys.
    if (operand !== '' || column.type === 'json') values.set(operand, comparableOf(column.type, cell));
  }
  return ok(oneOf(place, values, target.version));
}

function compileComparison(target: Target, operator: Operator, value: Value): Compiled {
  const { table, place, column } = target;
  const { kind, accepts = 0 } = operators[operator];
  if (column.type === 'json' && kind === 'order') return err(wrongJsonOperator(table, column.name, operator));
  if (isFraction(target, value)) {
    if (kind === 'equality') return negatedFor(operator, ok(oneOf(place, new Map())));
    if (accepts & below) return compileComparison(target, 'lte', Math.floor(value));
    return compileComparison(target, 'gte', Math.ceil(value));
  }
  const cell = cellOf(target, value);
  if (cell === undefined) return err(wrongValueType(table, column, value));
  return ok(testOf(place, operator, operandOf(column, cell), comparableOf(column.type, cell)));
}

/** Wraps an equality test in `not` if the operator asks for unequal values, as `ne` does. */
function negatedFor(operator: Operator, test: Compiled): Compiled {
  const { kind, accepts } = operators[operator];
  return test.ok && kind === 'equality' && accepts !== equal ? ok(not(test.value)) : test;
}

function decodedOperand(
  { column, ignoreCase, folding, version }: Target,
  operator: Operator,
  value: Value,
): JsonValue | undefined {
  if (columnRules[column.type].cell === 'bytes') {
    const cell = toCell('bytes', value);
    return cell === undefined ? undefined : (comparableOf('bytes', cell) as string);
  }
  if (typeof value === 'string' && column.type === 'uuid') return soughtCell('uuid', value, version) as string;
  if (typeof value === 'string') return ignoreCase ? foldCase(value, folding) : value;
  const { kind, findsItems } = operators[operator];
  if (kind === 'substring' && !findsItems) return undefined;
  if (column.type === 'json') return isJsonValue(value) ? value : undefined;
  return value === null && kind !== 'substring' ? null : undefined;
}

function compileDecoded(target: Target, operator: Operator, given: unknown): Compiled {
  const { table, place, column, steps, ignoreCase, folding, version } = target;
  const rules = operators[operator];
  const { cell } = columnRules[column.type];
  if (column.type !== 'json' && (!hasSubstrings(target) || (ignoreCase && cell !== 'text'))) {
    return err(wrongOperator(table, column.name, column.type, ignoreCase ? 'ignoreCase' : operator));
  }
  const operands: JsonValue[] = [];
  for (const value of (rules.isList ? given : [given]) as readonly Value[]) {
    const operand = decodedOperand(target, operator, value);
    if (operand !== undefined) operands.push(operand);
    else if (rules.isKeyPrefix) return err(wrongPrefixType(table, column.name, kindOf(value)));
    else return err(wrongValueType(table, { ...column, nullable: false }, value));
  }
  const prepared = operandsOf(rules, operands, isSearched(operands.length, version));
  return negatedFor(operator, ok({ kind: 'decoded', place, steps, rules, ignoreCase, folding, ...prepared }));
}

function compileOperator(target: Target, operator: Operator, value: unknown): Compiled {
  const { kind, isList, isKeyPrefix } = operators[operator];
  if ((kind === 'substring' && !isKeyPrefix) || target.ignoreCase || target.steps.length > 0) {
    return compileDecoded(target, operator, value);
  }
  if (isList) return negatedFor(operator, compileIn(target, value as readonly Value[]));
  return (isKeyPrefix ? compilePrefix : compileComparison)(target, operator, value as Value);
}

function unknownName(table: Readable, name: string): KernelError {
  const isPath = table.references?.some((reference) => name.startsWith(`${reference.name}.`));
  return isPath ? relationNotAllowed(table, name) : columnNotFound(table, name, columnNames(table));
}

function compileColumn(
  table: Readable,
  name: string,
  given: unknown,
  version: number,
  folding: Folding,
  parts: Compiled[],
): void {
  if (isRelationCondition(given)) return void parts.push(err(relationNotAllowed(table, name)));
  const own = table.places.get(name);
  const path =
    own !== undefined
      ? { place: own, steps: [] }
      : rulesIn(version).hasRichQueries
        ? parsePath(table, name)
        : undefined;
  if (path === undefined) return void parts.push(err(unknownName(table, name)));
  const { place, steps } = path;
  const members = operatorsOf(given);
  const column = table.columns[place] as Column;
  const target: Target = { table, place, column, steps, ignoreCase: members['ignoreCase'] === true, folding, version };
  for (const operator of Object.keys(members)) {
    if (operator !== 'ignoreCase') parts.push(compileOperator(target, operator as Operator, members[operator]));
  }
}

const isEmpty = (where: Where): boolean => Object.keys(where).length === 0;

/**
 * Keeps only the first `{}` in a list. It matches every row and does not count towards the limit on conditions, so a
 * list could have a million of them.
 */
function withoutRepeatedEmpty(items: readonly Where[]): readonly Where[] {
  const first = items.findIndex(isEmpty);
  return items.filter((item, i) => i === first || !isEmpty(item));
}

/** The compound predicate, or the first error among its parts. */
function compoundOf(kind: Compound['kind'], compiled: readonly Compiled[]): Compiled {
  const parts: Predicate[] = [];
  for (const part of compiled) {
    if (!part.ok) return part;
    parts.push(part.value);
  }
  return ok(kind === 'and' && parts.length === 1 ? (parts[0] as Predicate) : { kind, parts });
}

/** Compiles a validated condition on one column, or on a path into it. */
export function compileCondition(
  table: Readable,
  name: string,
  given: unknown,
  version: number = protocolVersion,
  folding: Folding = foldingOf(version),
): Compiled {
  const parts: Compiled[] = [];
  compileColumn(table, name, given, version, folding, parts);
  return compoundOf('and', parts);
}

/**
 * Compiles a validated `where` by the rules of a protocol version. Validation has bounded its depth and size. Without
 * `related`, it can test only the table's own columns.
 */
export function compileWhere(
  table: Readable,
  where: Where,
  version: number = protocolVersion,
  folding: Folding = foldingOf(version),
  related?: CompileRelated,
): Compiled {
  const nested = (item: Where): Compiled => compileWhere(table, item, version, folding, related);
  const parts: Compiled[] = [];
  for (const name of Object.keys(where)) {
    const member = where[name];
    if (name === 'and' || name === 'or')
      parts.push(compoundOf(name, withoutRepeatedEmpty(member as Where[]).map(nested)));
    else if (name === 'not') parts.push(compoundOf(name, [nested(member as Where)]));
    else {
      const test = related?.(name, member);
      if (test === undefined) compileColumn(table, name, member, version, folding, parts);
      else parts.push(test);
    }
  }
  return compoundOf('and', parts);
}
