import { nestingMax, ok, type Result } from '@kimberlite/base';
import { operationIn, type WrittenOperation } from '../queries/expression-tree.ts';
import { isOperator, type Signature, signatures } from '../queries/signatures.ts';
import type { KernelError } from '../commands/error.ts';
import { computedColumnsMax, expressionTermsMax, withRelationsMax } from '../limits/limits.ts';
import type { Computed, Expression } from '../queries/query-types.ts';
import { isRecord } from '../values/canonical-json.ts';
import { isName } from './name.ts';
import { checkColumnPath } from './validate-column-path.ts';
import { checkLocalTime, localTimeMembers } from './validate-local-time.ts';
import { checkMembers, checkName, checkValue, checkWhole, invalid, type Unknowns } from './validate-value.ts';
import { checkWhere, isPath } from './validate-where.ts';

/** What all parts of one query share. */
export interface QueryScope {
  readonly version: number;
  readonly nulls: unknown;
  relationsLeft: number;
  termsLeft: number;
}

export const queryScope = (version: number, nulls: unknown): QueryScope => ({
  version,
  nulls,
  relationsLeft: withRelationsMax,
  termsLeft: expressionTermsMax,
});

type Checked = Result<Expression, KernelError>;

const broken = (path: string, rule: string): Result<never, KernelError> => invalid(path, ['rule', rule]);

export const tooManyRelations = (path: string): Result<never, KernelError> =>
  broken(path, `exceeds the limit of ${withRelationsMax} relations in total; use several queries`);

function checkConstant(value: unknown, path: string): Result<unknown, KernelError> {
  if (typeof value !== 'object' || value === null) return checkValue(value, path);
  return broken(path, 'is not a constant; use text, a number, a bool or null');
}

/**
 * Rewrites a bigint constant as a cast of its text. An export would otherwise write a timer's bigint as bare text,
 * which an expression reads as a column's name.
 */
const withoutBigint = (value: bigint): Expression => ({ cast: [{ value: String(value) }, 'int'] });

function checkCount(value: Unknowns, path: string, scope: QueryScope, depth: number): Checked {
  const members = checkMembers(value, path, ['count', 'where']);
  if (!members.ok) return members;
  if (--scope.relationsLeft < 0) return tooManyRelations(path);
  const name = checkColumnPath(value['count'], `${path}.count`, scope.version);
  if (!name.ok) return name;
  if (value['where'] === undefined) return ok({ count: name.value });
  const where = checkWhere(value['where'], scope.version, scope.nulls, `${path}.where`, depth + 2);
  return where.ok ? ok({ count: name.value, where: where.value }) : where;
}

function checkSetting(
  rule: NonNullable<Signature['setting']>,
  value: unknown,
  path: string,
): Result<unknown, KernelError> {
  if ('min' in rule) return checkWhole(value, path, rule.min, rule.max);
  return rule.words.includes(value as string) ? ok(value) : broken(path, `must be one of: ${rule.words.join(', ')}`);
}

function checkOperation(
  value: Unknowns,
  written: WrittenOperation,
  path: string,
  scope: QueryScope,
  depth: number,
): Checked {
  const { operator, operands } = written;
  const { arity, takes, setting } = signatures[operator];
  const members = checkMembers(value, path, operator === 'datePart' ? [operator, ...localTimeMembers] : [operator]);
  if (!members.ok) return members;
  const here = `${path}.${operator}`;
  const { length } = operands;
  if (length < arity[0] || length > arity[1] || (operator === 'if' && length % 2 === 0))
    return broken(here, `must be a list of ${takes}`);
  const items: unknown[] = [];
  for (let i = 0; i < length; i++) {
    const operand = checkExpression(operands[i], operator === 'not' ? here : `${here}[${i}]`, scope, depth + 2);
    if (!operand.ok) return operand;
    items.push(operand.value);
  }
  const last = setting && checkSetting(setting, written.setting, `${here}[${length}]`);
  if (last?.ok === false) return last;
  if (last !== undefined) items.push(last.value);
  const zone = checkLocalTime(value, path);
  return zone.ok ? ok({ [operator]: operator === 'not' ? items[0] : items, ...zone.value }) : zone;
}

/** `depth` counts both lists and objects, as in a `where`. */
export function checkExpression(value: unknown, path: string, scope: QueryScope, depth = 0): Checked {
  if (--scope.termsLeft < 0)
    return broken(path, `exceeds the limit of ${expressionTermsMax} operators and operands in total; use fewer`);
  if (typeof value === 'string') {
    if (isName(value) || isPath(value)) return ok(value);
    return broken(path, 'is not a column or a path; write constant text as { "value": "text" }');
  }
  const given = isRecord(value) && Object.keys(value).length === 1 ? value['value'] : value;
  if (typeof given === 'bigint') return checkExpression(withoutBigint(given), path, scope, depth);
  if (typeof value !== 'object' || value === null) return checkConstant(value, path) as Checked;
  if (depth >= nestingMax) return broken(path, 'is nested too deeply; give a part its own computed column');
  const members: Unknowns = isRecord(value) ? value : {};
  const operation = operationIn(members, scope.version);
  if (operation !== undefined) return checkOperation(members, operation, path, scope, depth);
  if ('count' in members) return checkCount(members, path, scope, depth);
  if (Object.keys(members).join() !== 'value') {
    const known = Object.keys(signatures).filter((name) => isOperator(name, scope.version));
    return broken(path, `must be a column, a constant, or an object with one of: value, count, ${known.join(', ')}`);
  }
  const constant = checkConstant(members['value'], `${path}.value`);
  return constant.ok ? ok({ value: constant.value } as Expression) : constant;
}

/**
 * Validates computed columns, leaving out undefined members. It sorts them by name, as storing a command in a timer
 * does, so that a command behaves the same whether it was stored or not.
 */
export function checkComputed(
  value: unknown,
  path: string,
  scope: QueryScope,
  depth = 0,
): Result<Computed, KernelError> {
  if (!isRecord(value) || Object.keys(value).length > computedColumnsMax) {
    return broken(
      path,
      `must be an object of up to ${computedColumnsMax} expressions, such as { "total": { "multiply": ["price", 2] } }`,
    );
  }
  const computed: Record<string, Expression> = {};
  for (const given of Object.keys(value).sort()) {
    if (value[given] === undefined) continue;
    const name = checkName(given, path);
    if (!name.ok) return name;
    const expression = checkExpression(value[given], `${path}.${name.value}`, scope, depth);
    if (!expression.ok) return expression;
    computed[name.value] = expression.value;
  }
  return ok(computed);
}
