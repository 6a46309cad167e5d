import { err, ok, type Result } from '@kimberlite/base';
import type { Relation } from '../constraints/relations.ts';
import { partsOf } from '../derived/aggregate.ts';
import type { KernelError } from '../error.ts';
import { joinsMax } from '../limits.ts';
import { tooManyJoins } from '../rejections/reject-path.ts';
import type { QueryTable } from '../state/state.ts';
import { derivedColumn } from '../values/columns.ts';
import type { Column } from '../values/value.ts';
import { hasRelations } from './query-tables.ts';
import type { Query } from './query-types.ts';
import { endColumn, followPath, pathProblem, type Tables } from './reference-path.ts';

// A path in `select`, `orderBy`, `groupBy` or an aggregate becomes a nullable column after the table's own, so the code for those
// needs no other notion of paths. joins.ts supplies the cells.

export interface JoinedColumn {
  /** Its place in the joined table. */
  readonly place: number;
  readonly steps: readonly Relation[];
  /** Its place in the table of the last step. */
  readonly from: number;
}

export interface JoinedTable extends QueryTable {
  /** The columns that paths have added, in order. */
  readonly joined?: readonly JoinedColumn[];
}

/** The parts of a query that name columns, apart from conditions. */
export type Columns = Pick<Query, 'select' | 'orderBy' | 'groupBy' | 'aggregates'>;

/** The places of a table's own columns, which `*` stands for. */
export function ownPlaces({ places, joined }: JoinedTable): number[] {
  const all = [...places.values()];
  return joined === undefined ? all : all.slice(0, -joined.length);
}

const nameOf = (item: string | { readonly column: string }): string => (typeof item === 'string' ? item : item.column);

/** In a grouped query, `select` and `orderBy` refer to the result instead. */
function namesIn({ select = [], orderBy = [], groupBy, aggregates }: Columns): readonly string[] {
  if (groupBy === undefined && aggregates === undefined) return [...select, ...orderBy.map(nameOf)];
  return [...(groupBy ?? []).map(nameOf), ...Object.values(aggregates ?? {}).flatMap((each) => partsOf(each)[1] ?? [])];
}

/** The table with a column for each path in the query, or the same table if there is none. */
export function joinedTable(state: Tables, table: QueryTable, query: Columns): Result<JoinedTable, KernelError> {
  if (!hasRelations(table)) return ok(table);
  const joined: JoinedColumn[] = [];
  const added: Column[] = [];
  const joins = new Set<string>();
  for (const name of new Set(namesIn(query))) {
    if (table.places.has(name)) continue;
    const path = followPath(state, table, name, 'column');
    if (path.steps.length === 0 && pathProblem(state, path, 'column') === undefined) continue;
    const from = endColumn(state, path);
    if (!from.ok) return from;
    joined.push({ place: table.columns.length + added.length, steps: path.steps, from: from.value });
    const source = path.table.columns[from.value] as Column;
    added.push(derivedColumn(source, { name, type: source.type, nullable: true }));
    let join = '';
    for (const { reference } of path.steps) {
      join += `/${reference.name}`;
      joins.add(join);
    }
  }
  if (joined.length === 0) return ok(table);
  if (joins.size > joinsMax) return err(tooManyJoins(table, joinsMax));
  return ok({
    ...table,
    columns: [...table.columns, ...added],
    places: new Map([...table.places, ...added.map(({ name }, i) => [name, table.columns.length + i] as const)]),
    defaults: [...table.defaults, ...added.map(() => null)],
    joined,
  });
}
