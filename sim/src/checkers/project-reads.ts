import type { OrderBy, RelatedQuery, Where } from '@kimberlite/kernel';
import { pageOf, type Seen } from '../workloads/project-functions.ts';
import { columnsOf, keyColumnsOf, links, taskCounts } from '../workloads/project-schema.ts';
import type { Cells, ProjectQuery, ProjectRead } from '../workloads/project-steps.ts';
import { compare, passes } from './stock-model.ts';

// Queries on the related tables as loops over lists, written from the guides. It shares no code with the kernel.

/** By table: its rows in the order of their keys, each with its `$version` and `$expiresAt`. */
export type Tables = Readonly<Record<string, readonly Cells[]>>;

export const hasKey = (table: string, row: Cells, key: Cells): boolean =>
  keyColumnsOf(table).every((column) => row[column] === key[column]);

interface Related {
  readonly table: string;
  readonly rows: readonly Cells[];
  readonly isList: boolean;
}

function follow(tables: Tables, table: string, row: Cells, relation: string): Related | undefined {
  for (const { child, column, parent, name, inverse } of links) {
    if (child === table && name === relation)
      return { table: parent, rows: tables[parent]?.filter(({ id }) => id === row[column]) ?? [], isList: false };
    if (parent === table && inverse === relation)
      return { table: child, rows: tables[child]?.filter((each) => each[column] === row['id']) ?? [], isList: true };
  }
  return undefined;
}

/** The value of a column or a path. */
function valueAt(tables: Tables, table: string, row: Cells, path: string): number | null {
  const dot = path.indexOf('.');
  if (dot < 0) return row[path] ?? null;
  const related = follow(tables, table, row, path.slice(0, dot));
  const parent = related?.rows[0];
  return related === undefined || parent === undefined
    ? null
    : valueAt(tables, related.table, parent, path.slice(dot + 1));
}

export function matches(tables: Tables, table: string, row: Cells, where: Where = {}): boolean {
  return Object.entries(where).every(([name, condition]) => {
    if (name === 'or') return (condition as readonly Where[]).some((each) => matches(tables, table, row, each));
    const related = follow(tables, table, row, name);
    if (related !== undefined) {
      const { some, none } = condition as { readonly some?: Where; readonly none?: Where };
      return related.rows.some((each) => matches(tables, related.table, each, some ?? none)) === (some !== undefined);
    }
    const value = valueAt(tables, table, row, name);
    const tests = typeof condition === 'object' && condition !== null ? condition : { eq: condition };
    return Object.entries(tests).every(([operator, operand]) => passes(value, operator, operand));
  });
}

/** Sorts the rows by `orderBy`. The primary key breaks ties, in the direction of the last sort column. */
function sorted(tables: Tables, table: string, rows: readonly Cells[], orderBy: readonly OrderBy[] = []): Cells[] {
  const order = orderBy.map((by) =>
    typeof by === 'string' ? { column: by, sign: 1 } : { column: by.column, sign: by.direction === 'desc' ? -1 : 1 },
  );
  const result = order.at(-1)?.sign === -1 ? [...rows].reverse() : [...rows];
  for (const { column, sign } of order.reverse())
    result.sort((a, b) => sign * compare(valueAt(tables, table, a, column), valueAt(tables, table, b, column)));
  return result;
}

const chosen = (tables: Tables, table: string, rows: readonly Cells[], { where, orderBy }: RelatedQuery): Cells[] =>
  sorted(
    tables,
    table,
    rows.filter((row) => matches(tables, table, row, where)),
    orderBy,
  );

function shown(tables: Tables, table: string, row: Cells, asked: RelatedQuery): object {
  const result: Record<string, unknown> = {};
  for (const name of asked.select ?? columnsOf(table)) result[name] = valueAt(tables, table, row, name);
  for (const [name, given] of Object.entries(asked.with ?? {})) {
    const level = given === true ? {} : given;
    const { table: other, rows, isList } = follow(tables, table, row, name) as Related;
    const list = chosen(tables, other, rows, level)
      .slice(0, level.limit)
      .map((each) => shown(tables, other, each, level));
    result[name] = isList ? list : (list[0] ?? null);
  }
  return result;
}

/** The workload either counts all rows, or groups by one column into a count `n` and a sum `ids`. */
function grouped(tables: Tables, { table, where, groupBy }: ProjectQuery): Cells[] {
  const rows = tables[table]?.filter((row) => matches(tables, table, row, where)) ?? [];
  const column = groupBy?.[0] as string | undefined;
  if (column === undefined) return [{ n: rows.length }];
  const valueOf = (row: Cells): number | null => valueAt(tables, table, row, column);
  return [...new Set(rows.map(valueOf))].sort(compare).map((value) => {
    const ids = rows.filter((row) => valueOf(row) === value).map(({ id }) => id ?? 0);
    return { [column]: value, n: ids.length, ids: ids.reduce((sum, id) => sum + id, 0) };
  });
}

function allRows(tables: Tables, query: ProjectQuery): readonly object[] {
  const { table, where, aggregates } = query;
  if (table === taskCounts.projection)
    return grouped(tables, taskCounts).filter((row) => matches(tables, table, row, where));
  if (aggregates !== undefined) return grouped(tables, query);
  return chosen(tables, table, tables[table] ?? [], query).map((row) => shown(tables, table, row, query));
}

export function predictRead(tables: Tables, step: ProjectRead): Seen {
  if (step.type === 'get') {
    const row = tables[step.table]?.find((each) => hasKey(step.table, each, step.key));
    return row === undefined ? null : shown(tables, step.table, row, {});
  }
  const rows = allRows(tables, step.query);
  const { limit = rows.length } = step.query;
  const start = step.type === 'second-page' && rows.length > limit ? limit : 0;
  return pageOf(step.query, rows.slice(start, start + limit), rows.length > start + limit);
}

/** The result of the query function, or the code of its error. */
export function predictView(tables: Tables, steps: readonly ProjectRead[]): readonly Seen[] | 'FunctionRejected' {
  const seen = steps.map((step) => predictRead(tables, step));
  const isRejected = steps.some((step, i) => step.type === 'get' && step.isRequired === true && seen[i] === null);
  return isRejected ? 'FunctionRejected' : seen;
}
