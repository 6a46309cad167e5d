import { err, ok, type Result } from '@kimberlite/base';
import { type Column, joinsMax, type KernelError, type Query } from '@kimberlite/language';
import { splitAggregates } from '@kimberlite/language/queries';
import { partsOf } from '../../aggregates/aggregate.ts';
import { tooManyJoins } from '../../rejections/reject-path.ts';
import { derivedColumn } from '../../rows/columns.ts';
import type { Relation } from '../../schema/relations.ts';
import type { QueryTable } from '../../state/state.ts';
import { compileProgram, type Program } from './program.ts';
import { hasRelations } from './query-tables.ts';
import { endColumn, followPath, pathProblem, type Tables } from './reference-path.ts';

// A query treats each computed column, and each path through references such as `customer.name`, as an extra nullable
// column after the table's own. The code for `select`, `orderBy`, `groupBy` and aggregates therefore handles only plain
// columns. joins.ts supplies the cells.

export interface JoinedColumn {
  /** Its place in the joined table. */
  readonly place: number;
  readonly steps: readonly Relation[];
  /** Its place in the table of the last step. */
  readonly from: number;
}

export interface JoinedTable extends QueryTable {
  /** The computed columns, which precede those of paths. */
  readonly program?: Program;
  /** The columns that paths have added, in order. */
  readonly joined?: readonly JoinedColumn[];
}

/** The parts of a query that name columns, apart from conditions. */
export type Columns = Pick<Query, 'select' | 'orderBy' | 'groupBy' | 'aggregates' | 'computed'>;

/** The places of a table's own and computed columns, which `*` stands for. */
export function ownPlaces({ places, joined }: JoinedTable): number[] {
  const all = [...places.values()];
  return joined === undefined ? all : all.slice(0, -joined.length);
}

const nameOf = (item: string | { readonly column: string }): string => (typeof item === 'string' ? item : item.column);

/**
 * The names of source columns that the query uses outside conditions. For a grouped query that excludes `select` and
 * `orderBy`, which name columns of the grouped result.
 */
function namesIn({ select = [], orderBy = [], groupBy, aggregates }: Columns): readonly string[] {
  if (groupBy === undefined && aggregates === undefined) return [...select, ...orderBy.map(nameOf)];
  return [
    ...(groupBy ?? []).map(nameOf),
    ...Object.values(splitAggregates(aggregates).folded).flatMap((each) => partsOf(each)[1] ?? []),
  ];
}

const withColumns = (
  table: JoinedTable,
  added: readonly Column[],
  what: Pick<JoinedTable, 'program' | 'joined'>,
): JoinedTable => ({
  ...table,
  columns: [...table.columns, ...added],
  places: new Map([...table.places, ...added.map(({ name }, i) => [name, table.columns.length + i] as const)]),
  defaults: [...table.defaults, ...added.map(() => null)],
  ...what,
});

export const withComputedColumns = (program: Program): JoinedTable =>
  withColumns(
    program.table,
    program.columns.map(({ column }) => column),
    { program },
  );

/**
 * Counts the joins that the paths need. Paths with a common start, such as `customer.name` and `customer.city`, share a
 * join.
 */
function joinsIn(columns: readonly JoinedColumn[]): number {
  const joins = new Set<string>();
  for (const { steps } of columns) {
    let join = '';
    for (const { reference } of steps) {
      join += `/${reference.name}`;
      joins.add(join);
    }
  }
  return joins.size;
}

/** The table with a column for each expression and path in the query, or the same table if there is none. */
export function joinedTable(state: Tables, own: QueryTable, query: Columns): Result<JoinedTable, KernelError> {
  const program = query.computed && compileProgram(state, own, query.computed);
  if (program?.ok === false) return program;
  const table = program === undefined ? own : withComputedColumns(program.value);
  if (!hasRelations(own)) return ok(table);
  const joined: JoinedColumn[] = [];
  const added: Column[] = [];
  for (const name of new Set(namesIn(query))) {
    if (table.places.has(name)) continue;
    const path = followPath(state, own, name, 'column');
    if (path.steps.length === 0 && pathProblem(state, path, 'column') === undefined) continue;
    const from = endColumn(state, path);
    if (!from.ok) return from;
    joined.push({ place: table.columns.length + added.length, steps: path.steps, from: from.value });
    const source = path.table.columns[from.value] as Column;
    added.push(derivedColumn(source, { name, type: source.type, nullable: true }));
  }
  if (joinsIn(joined.concat(program?.value.inputs ?? [])) > joinsMax) return err(tooManyJoins(own, joinsMax));
  return ok(joined.length === 0 ? table : withColumns(table, added, { joined }));
}
