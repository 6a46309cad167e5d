import { conditionBytes } from '@kimberlite/adapter';
import {
  type ChangeFilter,
  type KernelState,
  namedKey,
  type Query,
  queryTables,
  relatedTablesOf,
  requiredConditions,
  type Row,
  type Source,
  type Where,
} from '@kimberlite/kernel';
import { PageRanges } from './live-pages.ts';

// Turns what a query function has read into change filters. They may match more changes than necessary, but never
// fewer.

/**
 * The most change filters for one table. If a run made more queries of the table, they are merged into one filter,
 * because each filter is compiled and indexed again after every run.
 */
const filtersPerTableMax = 8;

export interface Dependencies {
  /** The tables, projections and system tables that were read, and the tables of those projections. */
  readonly names: readonly string[];
  readonly filters: readonly ChangeFilter[];
}

/** What was read of one table. */
interface TableReads {
  readonly keys: Row[];
  readonly conditions: Where[];
}

/**
 * Translates a condition on a projection into conditions on its source table's rows. Only required conditions on the
 * `groupBy` columns carry over.
 */
const onRows = (where: Where, groupBy: readonly string[]): readonly Where[] =>
  requiredConditions(where).flatMap(([name, given]) => (groupBy.includes(name) ? [{ [name]: given } as Where] : []));

function keysCondition(keys: readonly Row[]): Where {
  const [column, ...others] = Object.keys(keys[0] ?? {});
  if (column !== undefined && others.length === 0) return { [column]: { in: keys.map((key) => key[column] ?? null) } };
  return {
    or: keys.map((key) => Object.fromEntries(Object.entries(key).map(([name, value]) => [name, { eq: value }]))),
  };
}

const isEmpty = (where: Where): boolean => Object.keys(where).length === 0;

/** The conditions that cover what was read from a table. Null means that any change to the table matters. */
function conditionsOf({ keys, conditions }: TableReads): readonly Where[] | null {
  if (conditions.some(isEmpty)) return null;
  const queried = conditions.length > filtersPerTableMax ? [{ or: conditions }] : conditions;
  return keys.length === 0 ? queried : [keysCondition(keys), ...queried];
}

/**
 * Makes a run depend on every change to the tables that it read. Use it if a read failed or did not finish, so that its
 * conditions cannot be relied on.
 */
export function wholeTablesOf(state: KernelState, tenantId: number, sources: readonly Source[]): Dependencies {
  const read = sources.flatMap((source) => ('key' in source ? source.table : queryTables(state, source.query)));
  const tables = new Set(read.map((name) => state.projections.get(namedKey(tenantId, name))?.table ?? name));
  const filters = [...tables].filter((table) => !table.startsWith('$')).map((table) => ({ tenantId, table }));
  return { names: [...new Set([...read, ...tables])], filters };
}

/**
 * The dependencies of a run whose reads all succeeded. If the conditions would take more than `bytesMax`, the tables
 * with the largest ones are followed as a whole.
 */
export function dependenciesOf(
  state: KernelState,
  tenantId: number,
  sources: readonly Source[],
  bytesMax: number,
): Dependencies {
  const names = new Set<string>();
  const byTable = new Map<string, TableReads>();
  const pages = new PageRanges(state);
  const readsOf = (table: string): TableReads => {
    const reads = byTable.get(table) ?? { keys: [], conditions: [] };
    byTable.set(table, reads);
    names.add(table);
    return reads;
  };
  // Depend on the whole of each related table, because paths and conditions on relations can reach any of its rows.
  const followPaths = ({ with: _levels, ...query }: Query): boolean => {
    const table = state.tables.get(namedKey(tenantId, query.table));
    const related = table === undefined ? [] : relatedTablesOf(state, table, query);
    for (const { name } of related) readsOf(name).conditions.push({});
    return related.length > 0;
  };
  for (const source of sources) {
    if ('key' in source) {
      readsOf(source.table).keys.push(source.key);
      continue;
    }
    const { table: name, where = {} } = source.query;
    const projection = state.projections.get(namedKey(tenantId, name));
    names.add(name);
    if (projection !== undefined) {
      const parts = onRows(where, projection.groupBy);
      const all = projection.where === undefined ? parts : [...parts, projection.where.value() as Where];
      readsOf(projection.table).conditions.push(all.length === 0 ? {} : { and: all });
    } else if (!name.startsWith('$')) {
      const hasPaths = followPaths(source.query);
      readsOf(name).conditions.push(pages.conditionOf(source.query, hasPaths));
      for (const { query, links } of source.followed ?? []) {
        followPaths(query);
        const { conditions } = readsOf(query.table);
        if (links.size > 0) conditions.push(keysCondition([...links.values()]));
      }
    }
  }
  return { names: [...names], filters: filtersWithin(tenantId, byTable, bytesMax) };
}

function filtersWithin(tenantId: number, byTable: ReadonlyMap<string, TableReads>, bytesMax: number): ChangeFilter[] {
  const tables = [...byTable].map(([table, reads]) => {
    const conditions = conditionsOf(reads);
    return { table, conditions, bytes: conditions === null ? 0 : conditionBytes(conditions) };
  });
  let freeBytes = bytesMax;
  return tables
    .sort((a, b) => a.bytes - b.bytes)
    .flatMap(({ table, conditions, bytes }) => {
      freeBytes -= bytes;
      if (conditions === null || freeBytes < 0) return [{ tenantId, table }];
      return conditions.map((where) => ({ tenantId, table, where }));
    });
}
