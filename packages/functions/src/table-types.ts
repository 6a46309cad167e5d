import type {
  AggregatesOf,
  Computing,
  Default,
  Defined,
  Fields,
  Found,
  Grouping,
  KeyOf,
  None,
  Only,
  OrderIn,
  ResultOf,
  RowInput,
  Selected,
  SelectIn,
  SelectNames,
  TableDefinition,
  TableQueryInput,
  TableWrites,
  TypedQuery,
  Untyped,
} from '@kimberlite/client/internal';

// The tables of a handler. Their methods take what the SDK's take, and return their results at once.

/** One page of a query's result. */
export interface Page<R> {
  /** The matching rows, or one row per group. */
  readonly rows: readonly R[];
  /** Present if there may be more rows. Repeat the query with it to get the next page. */
  readonly cursor?: string;
}

/** Reads a defined table. Timestamps are Dates, and conditions follow SQL's null rules. */
export interface QueryTable<D extends TableDefinition> {
  /** Returns the row with this primary key, or null if there is none. */
  get<S extends SelectNames<D> | '*' = '*'>(
    key: KeyOf<D>,
    options?: { readonly select?: readonly S[] },
  ): Selected<D, S, number> | null;

  /** Returns one page of matching rows, up to 1,000 by default. */
  query<
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C> & { readonly cursor?: string | undefined },
  ): Page<ResultOf<Computing<D, C, W>, G, A, S, W, number>>;
}

/** Reads and writes a defined table. */
export interface MutationTable<D extends TableDefinition>
  extends QueryTable<D>,
    TableWrites<Defined<D, number>, 'handler'> {}

type UntypedQuery = Omit<TableQueryInput, 'at' | 'explain'>;

/** Reads a table or projection by its name. */
export interface UntypedQueryTable<R extends object> {
  /** Returns the row with this primary key, or null if there is none. */
  get<const Options extends { readonly select?: readonly string[] } = Default>(
    key: Fields<R>,
    options?: Options,
  ): Found<R, Options> | null;

  /** Returns one page of matching rows, up to 1,000 by default. */
  query<const Query extends UntypedQuery = Default>(query?: Query & Only<Query, UntypedQuery>): Page<Found<R, Query>>;
}

/** Reads and writes a table by its name. */
export interface UntypedMutationTable<R extends object>
  extends UntypedQueryTable<R>,
    TableWrites<Untyped<R, RowInput<R> | Fields<R>>, 'handler'> {}
