import { toDate } from '@kimberlite/client/internal';
import {
  findRelation,
  hasRelations,
  type Query,
  type ReadState,
  type Row,
  type TableState,
  type Where,
} from '@kimberlite/kernel';
import { type PreparedTable, preparedTable } from './prepared-table.ts';

// A fast path for query results. If every table that a query reads matches its definition, no type or value needs
// checking, and only the timestamps must be converted to Dates.

/** The timestamps in one level of a result. */
export interface ResultDates {
  readonly names: readonly string[];
  readonly related: readonly { readonly name: string; readonly dates: ResultDates }[];
}

type Level = Pick<Query, 'where' | 'select' | 'orderBy' | 'with' | 'computed' | 'groupBy' | 'aggregates'>;
type Types = ReadonlyMap<string, string>;

function testsOnly(types: Types, where: Where): boolean {
  for (const name in where) {
    if (name === 'and' || name === 'or') {
      if (!(where[name] as readonly Where[]).every((part) => testsOnly(types, part))) return false;
    } else if (!(name === 'not' ? testsOnly(types, where[name] as Where) : types.has(name))) return false;
  }
  return true;
}

const searchesOnly = (types: Types, { where = {}, orderBy = [] }: Level): boolean =>
  testsOnly(types, where) && orderBy.every((by) => types.has(typeof by === 'string' ? by : by.column));

/**
 * Finds the timestamp columns in the result of a validated query. Returns null if the general conversion is needed: a
 * table differs from its definition, or the query computes values or has a path to another table.
 */
export function resultDates(
  state: ReadState,
  table: PreparedTable,
  stored: TableState,
  level: Level,
): ResultDates | null {
  const { layout } = table;
  const { select, with: wanted } = level;
  if (layout === null || (level.computed ?? level.groupBy ?? level.aggregates) !== undefined) return null;
  const { types } = layout;
  if (!table.matches(stored) || (hasRelations(stored) && !searchesOnly(types, level))) return null;
  if (select?.some((name) => !types.has(name) && name !== '$version')) return null;
  const related = [];
  for (const name in wanted) {
    const definition = layout.related(name)?.definition;
    const found = findRelation(state, stored, name);
    const other = found.ok ? found.value?.table : undefined;
    if (other === undefined || definition?.name !== other.name) return null;
    const dates = resultDates(
      state,
      preparedTable(definition),
      other,
      wanted[name] === true ? {} : (wanted[name] as Level),
    );
    if (dates === null) return null;
    related.push({ name, dates });
  }
  return { names: select?.filter((name) => types.get(name) === 'timestamp') ?? table.times?.names ?? [], related };
}

/** Converts timestamps to Dates in place, so the rows must not be shared with the state or a cache. */
export function convertDates(rows: readonly Row[], { names, related }: ResultDates): void {
  for (const row of rows as readonly Record<string, unknown>[]) {
    for (const name of names) {
      const timeUs = row[name] as number | bigint | null;
      if (timeUs !== null) row[name] = toDate(timeUs);
    }
    for (const { name, dates } of related) {
      const member = row[name];
      if (member !== null) convertDates(Array.isArray(member) ? member : [member as Row], dates);
    }
  }
}
