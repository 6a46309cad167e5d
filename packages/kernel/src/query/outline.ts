import { isRelationCondition, quantifiers, type Query, type Where } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import { operatorRules, operatorsOf } from '@kimberlite/language/queries';
import { isSystemTable } from '@kimberlite/language/validation';
import { parsePath } from '../conditions/json-path.ts';
import { findRelation } from '../schema/relations.ts';
import type { KernelState, QueryTable } from '../state/state.ts';
import { followPath } from './plan/reference-path.ts';
import { describeRoute } from './scan/search.ts';
import type { QueryTrace } from './tracing.ts';

// Describes a query for the node's diagnostic log without revealing data. A name appears only if the schema has it,
// because a key inside JSON, an alias or a misspelled name may be user data.

type Schema = Pick<KernelState, 'tables' | 'projections'>;

const hidden = '?';
/** Characters of one clause. */
const clauseLengthMax = 400;
/** The members of which only the presence is shown. */
const flags = ['search', 'aggregates', 'having', 'computed', 'offset', 'cursor', 'at'] as const;

const cut = (text: string): string => (text.length > clauseLengthMax ? `${text.slice(0, clauseLengthMax)}…` : text);

function tableOf({ tables, projections }: Schema, tenantId: number, name: string): QueryTable | undefined {
  const key = namedKey(tenantId, name);
  return tables.get(key) ?? projections.get(key)?.view;
}

/** The name of a table or a projection, or `?` if the tenant has none with that name. */
export const outlineTable = (schema: Schema, tenantId: number, name: string): string =>
  isSystemTable(name) || tableOf(schema, tenantId, name) !== undefined ? name : hidden;

function outlineColumn(schema: Schema, from: QueryTable, name: string): string {
  const { table, rest } = followPath(schema, from, name, 'column');
  if (table.places.has(rest)) return name;
  const path = parsePath(table, rest);
  return path === undefined ? hidden : `${name.slice(0, -rest.length)}${table.columns[path.place]?.name}.${hidden}`;
}

function relatedTable(schema: Schema, from: QueryTable, name: string): QueryTable | undefined {
  const { table, rest } = followPath(schema, from, name, 'relation');
  const found = findRelation(schema, table, rest);
  return found.ok ? found.value?.table : undefined;
}

function outlineCondition(schema: Schema, table: QueryTable, name: string, given: unknown): readonly string[] {
  const nested = (where: Where): string => outlineWhere(schema, table, where);
  if (name === 'not') return [`not (${nested(given as Where)})`];
  if (name === 'and') return (given as Where[]).map(nested);
  if (name === 'or') return [`(${[...new Set((given as Where[]).map(nested))].join(' or ')})`];
  if (isRelationCondition(given)) {
    const related = relatedTable(schema, table, name);
    if (related === undefined) return [hidden];
    return quantifiers.flatMap((each) =>
      given[each] ? `${name} ${each} (${outlineWhere(schema, related, given[each])})` : [],
    );
  }
  const column = outlineColumn(schema, table, name);
  return Object.keys(operatorsOf(given)).flatMap((each) => (operatorRules(each) ? `${column} ${each}` : []));
}

function outlineWhere(schema: Schema, table: QueryTable, where: Where): string {
  const conditions = Object.entries(where).flatMap(([name, given]) => outlineCondition(schema, table, name, given));
  return cut([...new Set(conditions)].join(' and '));
}

function outlineClauses(schema: Schema, table: QueryTable, query: Query): object {
  const column = (by: string | { readonly column: string; readonly direction?: string }): string =>
    typeof by === 'string'
      ? outlineColumn(schema, table, by)
      : column(by.column) + (by.direction === 'desc' ? ' desc' : '');
  const relation = (name: string): string => (relatedTable(schema, table, name) ? name : hidden);
  return {
    where: query.where && outlineWhere(schema, table, query.where),
    orderBy: query.orderBy && cut(query.orderBy.map(column).join(', ')),
    groupBy: query.groupBy && cut(query.groupBy.map(column).join(', ')),
    with: query.with && cut(Object.keys(query.with).map(relation).join(', ')),
  };
}

/** A validated query's table, columns, operators and plan, without any value. */
export function outlineQuery(schema: Schema, { query, route, examined }: QueryTrace): object {
  if (query === undefined) return {};
  const table = tableOf(schema, query.tenantId, query.table);
  const uses = flags.filter((flag) => query[flag] !== undefined);
  return {
    table: outlineTable(schema, query.tenantId, query.table),
    ...(table && outlineClauses(schema, table, query)),
    ...(uses.length > 0 && { uses }),
    ...(route && describeRoute(route)),
    // Omit a count of 0, because a search that is still running has not counted its rows yet.
    ...(examined > 0 && { examined }),
  };
}
