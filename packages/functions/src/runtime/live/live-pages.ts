import {
  type KernelState,
  namedKey,
  ownConditions,
  type Query,
  QueryRun,
  type Row,
  type Where,
} from '@kimberlite/kernel';

/**
 * How many work slices, of about a millisecond each, one run may spend on finding the last rows of its queries' pages.
 * After that, each remaining query depends on all rows that match its `where`.
 */
const slicesMax = 8;
/**
 * A live query's dependency is narrowed to its page only if its `limit` is below this. Finding the end of a longer page
 * costs more than it is likely to save.
 */
const limitMax = 1_000;

interface Order {
  readonly column: string;
  readonly isDescending: boolean;
}

/** Matches the rows that sort no later than `last`. */
function upTo(order: readonly Order[], last: Row): Where {
  const equal: Where[] = [];
  const earlier = order.map(({ column, isDescending }) => {
    const value = last[column] ?? null;
    const parts = [...equal, { [column]: isDescending ? { gt: value } : { lt: value } }];
    equal.push({ [column]: { eq: value } });
    return { and: parts };
  });
  return { or: [...earlier, { and: equal }] };
}

/** Narrows the conditions of queries with a `limit`, so that the top ten of a table do not depend on all its rows. */
export class PageRanges {
  private readonly state: KernelState;
  private slices = 0;

  constructor(state: KernelState) {
    this.state = state;
  }

  /**
   * The rows of its own table on which a query depends: its page, and the next row, which decides whether it has a
   * cursor.
   */
  conditionOf({ with: _related, ...query }: Query, followsRelations: boolean): Where {
    const { where: given = {}, limit = limitMax } = query;
    const places = this.state.tables.get(namedKey(query.tenantId, query.table))?.places;
    const isColumn = (name: string): boolean => places?.has(name) === true;
    const where = followsRelations || query.computed !== undefined ? ownConditions(given, isColumn) : given;
    const isGrouped = query.groupBy !== undefined || query.aggregates !== undefined;
    // Do not narrow a search that is sorted by rank, because no condition can express a row's rank.
    if (query.search !== undefined && query.orderBy === undefined) return where;
    if (isGrouped || limit >= limitMax || this.slices >= slicesMax) return where;
    const order = this.orderOf(query);
    if (!order.every(({ column }) => isColumn(column))) return where;
    const run = new QueryRun(this.state, { ...query, limit: limit + 1, select: order.map(({ column }) => column) });
    let answer: ReturnType<QueryRun['advance']>;
    while (answer === undefined && this.slices++ < slicesMax) answer = run.advance();
    const next = answer?.ok === true ? answer.value.rows[limit] : undefined;
    return next === undefined ? where : { and: [where, upTo(order, next)] };
  }

  /** The query's full sort order: its `orderBy`, and then the primary key in the direction of the last column. */
  private orderOf({ tenantId, table: name, orderBy = [] }: Query): readonly Order[] {
    const table = this.state.tables.get(namedKey(tenantId, name));
    const asked = orderBy.map((by) =>
      typeof by === 'string'
        ? { column: by, isDescending: false }
        : { column: by.column, isDescending: by.direction === 'desc' },
    );
    const isDescending = asked.at(-1)?.isDescending ?? false;
    const key = table?.keyPlaces.map((place) => ({ column: table.columns[place]?.name ?? '', isDescending })) ?? [];
    const all = [...asked, ...key];
    return all.filter(({ column }, i) => all.findIndex((by) => by.column === column) === i);
  }
}
