import type { Query, Where } from './query-types.ts';
import { conditionsIn, isRelationCondition } from './where-tree.ts';
import { splitAggregates } from './expression-tree.ts';

// Separates what a query asks of its own table from what it asks of related ones.

const isOwn = (where: Where, isColumn: (name: string) => boolean): boolean =>
  conditionsIn(where).every(([name, given]) => given === undefined || (isColumn(name) && !isRelationCondition(given)));

/**
 * The part of a valid `where` that names only the table's own columns, which a watch can test. Every row that matches
 * `where` matches it too.
 */
export function ownConditions(where: Where, isColumn: (name: string) => boolean): Where {
  const own: Record<string, Where[string]> = {};
  for (const [name, member] of Object.entries(where)) {
    if (member === undefined) continue;
    if (name === 'and') own[name] = (member as readonly Where[]).map((part) => ownConditions(part, isColumn));
    else if (isOwn({ [name]: member }, isColumn)) own[name] = member;
  }
  return own;
}

/** False if a valid query reads one table, whatever the schema. */
export function mayFollowRelations(query: Query): boolean {
  const { where = {}, select = [], orderBy = [], groupBy = [], aggregates = {} } = query;
  const names = [
    ...select,
    ...[...orderBy, ...groupBy].map((by) => (typeof by === 'string' ? by : by.column)),
    ...Object.values(splitAggregates(aggregates).folded).flatMap((aggregate) =>
      aggregate === 'count' ? [] : Object.values(aggregate),
    ),
  ];
  if ((query.with ?? query.computed) !== undefined || names.some((name) => name.includes('.'))) return true;
  return !isOwn(where, (name) => !name.includes('.'));
}
