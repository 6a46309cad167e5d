import { err, isInForce, isWellFormed, nestingMax, ok, protocolVersion, type Result } from '@kimberlite/base';
import type { KernelError } from '../error.ts';
import { conditionsMax, inConditionsMax, inValuesMax } from '../limits.ts';
import type { Where } from '../query/query-types.ts';
import { isRelationCondition } from '../query/relation-condition.ts';
import { withSqlNulls } from '../query/sql-nulls.ts';
import { invalidField } from '../rejections/invalid-input.ts';
import { isRecord } from '../values/canonical-json.ts';
import { isName } from './name.ts';
import { invalid, type Unknowns, valueProblem } from './validate-value.ts';

const version1Operators = ['eq', 'ne', 'lt', 'lte', 'gt', 'gte', 'in', 'prefix'] as const;
export type Operator = (typeof version1Operators)[number] | 'contains';
const conditionMembers: readonly string[] = [...version1Operators, 'contains', 'ignoreCase'];

/** Shared by all levels of one `where`. */
export interface Allowance {
  /** The number of conditions that may still follow. */
  left: number;
  /** The protocol version whose syntax applies. */
  readonly version: number;
}

/** Characters of a path into a JSON column, including the column's name. */
const pathLengthMax = 1_024;

/** Characters that `contains` searches for. A search for a longer text can take quadratic time. */
export const containsLengthMax = 256;
/** The number of conditions that a `contains` counts as, because it reads the whole value. */
const containsWeight = 4;

/** Whether the text may be a column name followed by steps. Where the name ends depends on the table. */
const isPath = (text: string): boolean =>
  text.length <= pathLengthMax && isWellFormed(text) && /^[A-Za-z_][\w-]*[.[]/.test(text);

function ignoreCaseProblem({ ignoreCase, ...operators }: Unknowns, path: string): KernelError | undefined {
  if (typeof ignoreCase !== 'boolean') return invalidField(path, ['flag', ignoreCase]);
  const names = Object.keys(operators);
  if (names.length > 0 && !(ignoreCase && names.some((name) => /^[lg]t/.test(name)))) return undefined;
  return invalidField(path, ['rule', 'needs eq, ne, in, prefix or contains, and does not apply to lt, lte, gt or gte']);
}

function relationProblem(value: object, path: string, depth: number, allowance: Allowance): KernelError | undefined {
  for (const [quantifier, where] of Object.entries(value)) {
    const problem =
      quantifier === 'some' || quantifier === 'none'
        ? whereProblem(where, `${path}.${quantifier}`, allowance, depth + 2)
        : invalidField(path, [
            'rule',
            'mixes some or none with other members; put conditions on related rows inside them',
          ]);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

function checkCondition(value: unknown, path: string, depth: number, allowance: Allowance): KernelError | undefined {
  const hasRelations = isInForce('relations', allowance.version);
  if (hasRelations && isRelationCondition(value)) return relationProblem(value, path, depth, allowance);
  if (!isRecord(value)) {
    const problem = valueProblem(value, depth);
    return problem === undefined ? undefined : invalidField(path, problem);
  }
  const known: readonly string[] = isInForce('rich-queries', allowance.version) ? conditionMembers : version1Operators;
  const operators = Object.keys(value);
  if (operators.length === 0 || !operators.every((operator) => known.includes(operator))) {
    return invalidField(path, ['condition', known.join(', ')]);
  }
  for (const operator of operators) {
    const operand = value[operator];
    if (operator === 'contains') {
      allowance.left -= containsWeight - 1;
      if ((typeof operand === 'string' || operand instanceof Uint8Array) && operand.length > containsLengthMax) {
        return invalidField(`${path}.contains`, ['rule', `must be at most ${containsLengthMax} characters long`]);
      }
    }
    if (operator !== 'in') {
      const problem = valueProblem(operand, depth);
      if (problem !== undefined) return invalidField(`${path}.${operator}`, problem);
      continue;
    }
    const valuesMax = hasRelations ? inValuesMax : conditionsMax;
    if (!Array.isArray(operand) || operand.length > valuesMax) return invalidField(`${path}.in`, ['inList', valuesMax]);
    // The first value was counted with the condition.
    allowance.left -= Math.max(Math.min(operand.length, hasRelations ? inConditionsMax : valuesMax) - 1, 0);
    for (let i = 0; i < operand.length; i++) {
      const problem = valueProblem(operand[i], depth);
      if (problem !== undefined) return invalidField(`${path}.in[${i}]`, problem);
    }
  }
  return 'ignoreCase' in value ? ignoreCaseProblem(value, `${path}.ignoreCase`) : undefined;
}

/** `depth` counts both lists and objects. */
export function whereProblem(value: unknown, path: string, allowance: Allowance, depth = 0): KernelError | undefined {
  if (!isRecord(value)) return invalidField(path, ['where', value]);
  if (depth >= nestingMax) return invalidField(path, ['whereDepth', nestingMax]);
  for (const name of Object.keys(value)) {
    const member = value[name];
    const here = `${path}.${name}`;
    if (--allowance.left < 0) return invalidField(path, ['conditionCount', conditionsMax]);
    if (name === 'and' || name === 'or') {
      if (!Array.isArray(member) || member.length === 0) return invalidField(here, ['conditionList']);
      for (let i = 0; i < member.length; i++) {
        const problem = whereProblem(member[i], `${here}[${i}]`, allowance, depth + 2);
        if (problem !== undefined) return problem;
      }
      continue;
    }
    const problem =
      name === 'not'
        ? whereProblem(member, here, allowance, depth + 1)
        : isName(name) || (isInForce('rich-queries', allowance.version) && isPath(name))
          ? checkCondition(member, here, depth, allowance)
          : invalidField(path, ['whereColumn', name]);
    if (problem !== undefined) return problem;
  }
  if (allowance.left >= 0) return undefined;
  if (!isInForce('relations', allowance.version)) return invalidField(path, ['valueCount', conditionsMax]);
  const rule = `exceeds the limit of ${conditionsMax} conditions in total; use fewer (an in counts as its values, up to ${inConditionsMax})`;
  return invalidField(path, ['rule', rule]);
}

/**
 * Validates conditions on one table. If `nulls` is `'sql'`, the result is rewritten so that it needs no such option. `depth` is
 * the nesting that its container has already used.
 */
export function checkWhere(
  value: unknown,
  version: number = protocolVersion,
  nulls?: unknown,
  path = 'where',
  depth = 0,
): Result<Where, KernelError> {
  if (nulls !== undefined && nulls !== 'sql' && nulls !== 'lowest') {
    return invalid('nulls', ['rule', 'must be "sql" or "lowest"']);
  }
  const problem = whereProblem(value, path, { left: conditionsMax, version }, depth);
  if (problem !== undefined) return err(problem);
  return nulls === 'sql'
    ? checkWhere(withSqlNulls(value as Where), version, undefined, path, depth)
    : ok(value as Where);
}
