import { err, isInForce, isWellFormed, nestingMax, ok, protocolVersion, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { conditionsMax, inConditionsMax, inValuesMax } from '../limits/limits.ts';
import type { Where } from '../queries/query-types.ts';
import { isRelationCondition } from '../queries/where-tree.ts';
import { withSqlNulls } from '../queries/sql-nulls.ts';
import { invalidField } from '../rejections/invalid-input.ts';
import { isRecord } from '../values/canonical-json.ts';
import { isName } from './name.ts';
import { invalid, type Unknowns, valueProblem } from './validate-value.ts';
import { type Operator, operatorRules, operators } from '../queries/operators.ts';

/** Shared by all levels of one `where`. */
export interface Allowance {
  /** The number of conditions that may still follow. */
  left: number;
  /** The protocol version whose syntax applies. */
  readonly version: number;
}

/** Characters of a path into a JSON column, including the column's name. */
export const pathLengthMax = 1_024;

/** Whether the text may be a column name followed by steps. Where the name ends depends on the table. */
export const isPath = (text: string): boolean =>
  text.length <= pathLengthMax && isWellFormed(text) && /^[A-Za-z_][\w-]*[.[]/.test(text);

const isKnown = (name: string, version: number): boolean =>
  name === 'ignoreCase' ? isInForce('rich-queries', version) : version >= (operatorRules(name)?.since ?? Infinity);

const isOrdering = (name: string): boolean => operators[name as Operator].kind === 'order';

function ignoreCaseProblem(
  { ignoreCase, ...others }: Unknowns,
  path: string,
  version: number,
): KernelError | undefined {
  if (typeof ignoreCase !== 'boolean') return invalidField(path, ['flag', ignoreCase]);
  const names = Object.keys(others);
  if (names.length > 0 && !(ignoreCase && names.some(isOrdering))) return undefined;
  const [needed, refused] = [false, true].map((orders) => {
    const known = Object.keys(operators).filter((name) => isKnown(name, version) && isOrdering(name) === orders);
    return `${known.slice(0, -1).join(', ')} or ${known.at(-1)}`;
  });
  return invalidField(path, ['rule', `needs ${needed}, and does not apply to ${refused}`]);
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
  const { version } = allowance;
  const names = Object.keys(value);
  if (names.length === 0 || !names.every((name) => isKnown(name, version))) {
    const known = [...Object.keys(operators), 'ignoreCase'].filter((name) => isKnown(name, version));
    return invalidField(path, ['condition', known.join(', ')]);
  }
  for (const name of names) {
    const operand = value[name];
    const here = `${path}.${name}`;
    const { weight = 1, lengthMax, isList } = operatorRules(name) ?? {};
    allowance.left -= weight - 1;
    if (lengthMax && (typeof operand === 'string' || operand instanceof Uint8Array) && operand.length > lengthMax) {
      return invalidField(here, ['rule', `must be at most ${lengthMax} characters long`]);
    }
    if (!isList) {
      const problem = valueProblem(operand, depth);
      if (problem !== undefined) return invalidField(here, problem);
      continue;
    }
    const valuesMax = hasRelations ? inValuesMax : conditionsMax;
    if (!Array.isArray(operand) || operand.length > valuesMax) return invalidField(here, ['inList', valuesMax]);
    // Count the list's values against the limit on conditions, less one, because the condition itself has been counted
    // already.
    allowance.left -= Math.max(Math.min(operand.length, hasRelations ? inConditionsMax : valuesMax) - 1, 0);
    for (let i = 0; i < operand.length; i++) {
      const problem = valueProblem(operand[i], depth);
      if (problem !== undefined) return invalidField(`${here}[${i}]`, problem);
    }
  }
  return 'ignoreCase' in value ? ignoreCaseProblem(value, `${path}.ignoreCase`, version) : undefined;
}

/** Returns the first problem in a `where`, if any. `depth` is its nesting so far, counting both lists and objects. */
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
 * Validates conditions on one table. If `nulls` is `'sql'`, the result is rewritten so that it needs no such option.
 * `depth` is the nesting that its container has already used.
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
