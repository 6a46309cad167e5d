import { nestingMax } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { Where } from './query-types.ts';
import { isRelationCondition } from './relation-condition.ts';

// SQL's three-valued logic, expressed in conditions in which null is the lowest value. A row matches only if the whole
// condition is true, so "unknown" acts as false, and under an odd number of `not` as true.

type Members = Record<string, unknown>;

const isOrdering = (operator: string): boolean => /^[lg]te?$/.test(operator);

/** The conditions that replace one column's. The first keeps its place, and all must hold. */
function rewriteColumn(name: string, given: unknown, unknownIs: boolean): readonly [own: unknown, extra?: Members] {
  const condition: Members = isRecord(given) ? { ...given } : { eq: given };
  // Whether a null cell passes under SQL's rules, and as the lowest value.
  let wanted = true;
  let passes = true;
  for (const [operator, operand] of Object.entries(condition)) {
    if (operator === 'ignoreCase') continue;
    if (operand === null && isOrdering(operator)) {
      // Unknown for every row.
      if (!unknownIs) return [{ in: [] }];
      const { [operator]: _unknown, ...rest } = condition;
      return Object.keys(rest).some((key) => key !== 'ignoreCase') ? rewriteColumn(name, rest, true) : [{ gte: null }];
    }
    const list = operator === 'in' && Array.isArray(operand) ? operand : null;
    const isNullTest = list === null ? operand === null : list.length === 0 || list.includes(null);
    const result = isNullTest ? operator !== 'ne' && list?.length !== 0 : /^(lte?|ne)$/.test(operator);
    passes &&= result;
    wanted &&= isNullTest ? result : unknownIs;
  }
  if (wanted === passes) return [given];
  if (wanted) return [null, { or: [{ [name]: given }, { [name]: null }] }];
  return 'ne' in condition ? [given, { [name]: { ne: null } }] : [{ ...condition, ne: null }];
}

function rewrite(where: unknown, unknownIs: boolean, depth: number): unknown {
  // Validation reports what is malformed.
  if (!isRecord(where) || depth > nestingMax || Object.hasOwn(where, '__proto__')) return where;
  const result: Members = {};
  const extras: Members[] = [];
  for (const [name, member] of Object.entries(where)) {
    if (name === 'not') result[name] = rewrite(member, !unknownIs, depth + 1);
    else if (name === 'and' || name === 'or') {
      if (!Array.isArray(member) || member.length === 0) return where;
      result[name] = member.map((item) => rewrite(item, unknownIs, depth + 2));
    } else if (isRelationCondition(member)) {
      // As with EXISTS, the result is never unknown, so a `not` around it does not reach the conditions inside.
      const quantified = Object.entries(member).map(([key, inner]) => [key, rewrite(inner, false, depth + 2)]);
      result[name] = Object.fromEntries(quantified);
    } else {
      const [own, extra] = rewriteColumn(name, member, unknownIs);
      if (extra === undefined || !('or' in extra)) result[name] = own;
      if (extra !== undefined) extras.push(extra);
    }
  }
  if (extras.length > 0) result['and'] = [...((result['and'] as unknown[] | undefined) ?? []), ...extras];
  return result;
}

/** Returns a condition that, under the default null rule, matches the rows which `where` matches in SQL. */
export const withSqlNulls = (where: Where): Where => rewrite(where, false, 0) as Where;
