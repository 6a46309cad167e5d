import type { Where } from './query-types.ts';
import { isKeyword, isRelationCondition, visitWhere, type WhereVisitor } from './where-tree.ts';
import { below, operatorRules, operatorsOf } from './operators.ts';

// SQL's three-valued logic, expressed in conditions in which null is the lowest value. A row matches only if the whole
// condition is true, so "unknown" acts as false, and under an odd number of `not` as true.

type Members = Record<string, unknown>;

/**
 * Rewrites one column's condition for SQL's null rules. Returns its replacement, and possibly an extra condition that
 * must hold too. `unknownIs` is what SQL's "unknown" counts as here.
 */
function rewriteColumn(name: string, given: unknown, unknownIs: boolean): readonly [own: unknown, extra?: Members] {
  const condition = operatorsOf(given);
  // Whether a null cell satisfies the condition: `wanted` under SQL's rules, and `passes` if null is the lowest value.
  let wanted = true;
  let passes = true;
  for (const [operator, operand] of Object.entries(condition)) {
    const { kind, accepts = 0, isList } = operatorRules(operator) ?? {};
    if (kind === undefined) continue;
    if (operand === null && kind === 'order') {
      // In SQL, an ordering comparison with null is unknown for every row.
      if (!unknownIs) return [{ in: [] }];
      const { [operator]: _unknown, ...rest } = condition;
      return Object.keys(rest).some((key) => key !== 'ignoreCase') ? rewriteColumn(name, rest, true) : [{ gte: null }];
    }
    const operands: readonly unknown[] = isList && Array.isArray(operand) ? operand : [operand];
    const hasNull = operands.includes(null);
    // Null is equal to itself, and below any other operand.
    const result = hasNull !== ((accepts & below) !== 0);
    passes &&= result;
    wanted &&= hasNull || operands.length === 0 ? result : unknownIs;
  }
  if (wanted === passes) return [given];
  if (wanted) return [null, { or: [{ [name]: given }, { [name]: null }] }];
  return 'ne' in condition ? [given, { [name]: { ne: null } }] : [{ ...condition, ne: null }];
}

function rewriteLevel(where: Members, unknownIs: boolean): Members {
  const { and = [] } = where;
  // Leave a malformed `where` unchanged, so that validation reports it.
  if (Object.hasOwn(where, '__proto__') || !Array.isArray(and) || ('and' in where && and.length === 0)) return where;
  const result: Members = {};
  const extras: Members[] = [];
  for (const [name, given] of Object.entries(where)) {
    const [own, extra] =
      isKeyword(name) || isRelationCondition(given) ? [given] : rewriteColumn(name, given, unknownIs);
    if (extra === undefined || !('or' in extra)) result[name] = own;
    if (extra !== undefined) extras.push(extra);
  }
  if (extras.length > 0) result['and'] = [...and, ...extras];
  return result;
}

const rewriter = (unknownIs: boolean): WhereVisitor => ({
  level: (where) => rewriteLevel(where, unknownIs),
  negated: () => rewriter(!unknownIs),
  // Inside `some` and `none`, "unknown" counts as false again, even under a `not`. As with SQL's EXISTS, their own
  // result is never unknown.
  related: () => rewriter(false),
});

/** Returns a condition that, under the default null rule, matches the rows which `where` matches in SQL. */
export const withSqlNulls = (where: Where): Where => visitWhere(where, rewriter(false));
