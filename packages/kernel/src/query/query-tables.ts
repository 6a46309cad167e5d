import { nestingMax } from '@kimberlite/base';
import { findRelation } from '../constraints/relations.ts';
import type { QueryTable, TableState } from '../state/state.ts';
import { isRecord } from '../values/canonical-json.ts';
import { namedKey, tenantKey } from '../values/key.ts';
import { followPath, type PathEnd, type ReferencePath, type Tables } from './reference-path.ts';
import { isRelationCondition } from './relation-condition.ts';

/** More names, and more levels, than a valid query has. */
const namesMax = 16_384;
const depthMax = 2 * nestingMax;

const itemsOf = (list: unknown): readonly unknown[] => (Array.isArray(list) ? list : []);
const membersOf = (record: unknown): readonly [string, unknown][] => (isRecord(record) ? Object.entries(record) : []);

export const hasRelations = ({ references, referrers }: QueryTable): boolean =>
  references.length > 0 || referrers.length > 0;

/** Collects the related tables of a query, which may be malformed. */
class Collector {
  readonly tables = new Set<TableState>();
  /** False once it has left out a part of a query that is too large to be valid. */
  isComplete = true;
  private namesLeft = namesMax;
  private readonly state: Tables;

  constructor(state: Tables) {
    this.state = state;
  }

  query(table: QueryTable, query: unknown, depth: number): void {
    if (!isRecord(query)) return;
    this.where(table, query['where'], depth);
    const aggregated = membersOf(query['aggregates']).flatMap(([, each]) => membersOf(each).map(([, name]) => name));
    for (const list of [query['select'], query['orderBy'], query['groupBy'], aggregated]) {
      for (const item of itemsOf(list)) {
        const name = isRecord(item) ? item['column'] : item;
        if (!this.admits(depth)) return;
        if (typeof name === 'string') this.path(table, name, 'column');
      }
    }
    for (const [name, member] of membersOf(query['with'])) {
      if (!this.admits(depth)) return;
      const related = this.relation(table, name);
      if (related !== undefined) this.query(related, member, depth + 1);
    }
  }

  private where(table: QueryTable, where: unknown, depth: number): void {
    for (const [name, member] of membersOf(where)) {
      if (!this.admits(depth)) return;
      if (name === 'not') this.where(table, member, depth + 1);
      else if (name === 'and' || name === 'or') for (const item of itemsOf(member)) this.where(table, item, depth + 1);
      else if (!isRelationCondition(member)) this.path(table, name, 'column');
      else {
        const path = this.path(table, name, 'relation');
        const related = this.relation(path.table, path.rest);
        if (related !== undefined) for (const each of [member.some, member.none]) this.where(related, each, depth + 1);
      }
    }
  }

  private admits(depth: number): boolean {
    this.isComplete &&= this.namesLeft-- > 0 && depth <= depthMax;
    return this.isComplete;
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

/** The tables that a query on `table` reads through relations. That includes `table` only if a relation leads back to it. */
export function relatedTablesOf(state: Tables, table: QueryTable, query: unknown): readonly TableState[] {
  if (!hasRelations(table)) return [];
  const collector = new Collector(state);
  collector.query(table, query, 0);
  return collector.isComplete ? [...collector.tables] : tenantTables(state, table.tenantId);
}

/**
 * The names of all tables that a query, an UpdateWhere or a DeleteWhere can read: its own first, then those that it reaches
 * through relations. The query need not be valid. If it is far beyond the limits, the result is every table of the tenant.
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
