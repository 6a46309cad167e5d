import type { Query, Where } from './query-types.ts';
import { isRelationCondition } from './relation-condition.ts';

// Separates what a query asks of its own table from what it asks of related ones.

/** Whether every condition passes the test. */
function allConditions(where: Where, test: (name: string, condition: unknown) => boolean): boolean {
  return Object.entries(where).every(([name, member]) => {
    if (member === undefined) return true;
    if (name === 'not') return allConditions(member as Where, test);
    if (name !== 'and' && name !== 'or') return test(name, member);
    return (member as readonly Where[]).every((part) => allConditions(part, test));
  });
}

/**
 * The part of a valid `where` that names only the table's own columns, which a watch can test. Every row that matches `where`
 * matches it too.
 */
export function ownConditions(where: Where, isColumn: (name: string) => boolean): Where {
  const own: Record<string, Where[string]> = {};
  for (const [name, member] of Object.entries(where)) {
    if (member === undefined) continue;
    if (name === 'and') own[name] = (member as readonly Where[]).map((part) => ownConditions(part, isColumn));
    else if (allConditions({ [name]: member }, (column, given) => isColumn(column) && !isRelationCondition(given))) {
      own[name] = member;
    }
  }
  return own;
}

/** False if a valid query reads one table, whatever the schema. */
export function mayFollowRelations(query: Query): boolean {
  const { where = {}, select = [], orderBy = [], groupBy = [], aggregates = {} } = query;
  const names = [
    ...select,
    ...[...orderBy, ...groupBy].map((by) => (typeof by === 'string' ? by : by.column)),
    ...Object.values(aggregates).flatMap((aggregate) => (aggregate === 'count' ? [] : Object.values(aggregate))),
  ];
  if (query.with !== undefined || names.some((name) => name.includes('.'))) return true;
  return !allConditions(where, (name, condition) => !name.includes('.') && !isRelationCondition(condition));
}
