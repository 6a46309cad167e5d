import { VisitLimit, visitWhere, type WhereVisitor } from '@kimberlite/language';
import { namedKey, tenantKey } from '@kimberlite/language/packed';
import { termsIn, withCountsComputed } from '@kimberlite/language/queries';
import { isRecord } from '@kimberlite/language/values';
import { findRelation } from '../../schema/relations.ts';
import type { QueryTable, TableState } from '../../state/state.ts';
import { followPath, type PathEnd, type ReferencePath, type Tables } from './reference-path.ts';

const itemsOf = (list: unknown): readonly unknown[] => (Array.isArray(list) ? list : []);
const membersOf = (record: unknown): readonly [string, unknown][] => (isRecord(record) ? Object.entries(record) : []);

export const hasRelations = ({ references, referrers }: QueryTable): boolean =>
  references.length > 0 || referrers.length > 0;

/** Collects the related tables of a query, which may be malformed. */
class Collector {
  readonly tables = new Set<TableState>();
  readonly limit = new VisitLimit();
  private readonly state: Tables;

  constructor(state: Tables) {
    this.state = state;
  }

  query(table: QueryTable, query: unknown, depth: number): void {
    if (!isRecord(query)) return;
    visitWhere(query['where'], this.visitor(table), this.limit, depth);
    const { computed, assign, with: wanted } = withCountsComputed(query);
    for (const each of [computed, assign]) if (each !== undefined) this.expressions(table, each);
    const aggregated = membersOf(query['aggregates']).flatMap(([, each]) => membersOf(each).map(([, name]) => name));
    for (const list of [query['select'], query['orderBy'], query['groupBy'], aggregated]) {
      for (const item of itemsOf(list)) {
        const name = isRecord(item) ? item['column'] : item;
        if (!this.limit.admits(depth)) return;
        if (typeof name === 'string') this.path(table, name, 'column');
      }
    }
    for (const [name, member] of membersOf(wanted)) {
      if (!this.limit.admits(depth)) return;
      const related = this.relation(table, name);
      if (related !== undefined) this.query(related, member, depth + 1);
    }
  }

  private expressions(table: QueryTable, expressions: unknown): void {
    for (const term of termsIn(expressions, this.limit)) {
      if (typeof term === 'string') this.path(table, term, 'column');
      if (!isRecord(term) || typeof term['count'] !== 'string') continue;
      const counted = this.visitor(table).related?.(term['count']);
      if (counted !== undefined) visitWhere(term['where'], counted, this.limit);
    }
  }

  private visitor(table: QueryTable): WhereVisitor {
    return {
      condition: (_given, name) => void this.path(table, name, 'column'),
      related: (name) => {
        const path = this.path(table, name, 'relation');
        const related = this.relation(path.table, path.rest);
        return related && this.visitor(related);
      },
    };
  }

  private path(table: QueryTable, name: string, end: PathEnd): ReferencePath {
    const path = followPath(this.state, table, name, end);
    for (const step of path.steps) this.tables.add(step.table);
    return path;
  }

  private relation(table: QueryTable, name: string): TableState | undefined {
    const found = findRelation(this.state, table, name);
    const related = found.ok ? found.value?.table : undefined;
    if (related !== undefined) this.tables.add(related);
    return related;
  }
}

function tenantTables({ tables }: Tables, tenantId: number): readonly TableState[] {
  const prefix = tenantKey(tenantId);
  const all: TableState[] = [];
  for (const at = tables.ascend(prefix); at.key?.startsWith(prefix); at.next()) all.push(at.value);
  return all;
}

/**
 * The tables that a query on `table` reads through relations. That includes `table` only if a relation leads back to
 * it.
 */
export function relatedTablesOf(state: Tables, table: QueryTable, query: unknown): readonly TableState[] {
  if (!hasRelations(table)) return [];
  const collector = new Collector(state);
  collector.query(table, query, 0);
  return collector.limit.isExceeded ? tenantTables(state, table.tenantId) : [...collector.tables];
}

/**
 * The names of all tables that a query, an UpdateWhere or a DeleteWhere can read: its own first, then those that it
 * reaches through relations. The query need not be valid. If it is far beyond the limits, the result is every table of
 * the tenant.
 */
export function queryTables(state: Tables, query: unknown): readonly string[] {
  try {
    const { tenantId, table: name } = isRecord(query) ? query : ({} as Record<string, unknown>);
    if (typeof name !== 'string') return [];
    const table = Number.isSafeInteger(tenantId) ? state.tables.get(namedKey(tenantId as number, name)) : undefined;
    const related = table === undefined ? [] : relatedTablesOf(state, table, query);
    return [name, ...related.map((each) => each.name).filter((each) => each !== name)];
  } catch {
    // Only a getter or a proxy throws here, and validation rejects such a query.
    return [];
  }
}
