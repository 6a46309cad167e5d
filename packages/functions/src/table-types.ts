import type {
  AggregatesOf,
  AmountsOf,
  BoundsOf,
  ChangesOf,
  Counted,
  Default,
  DeleteSettings,
  DeleteWhereSettings,
  Fields,
  Found,
  Grouping,
  GuardedSettings,
  IfVersion,
  InsertOf,
  InsertSettings,
  KeyOf,
  Matched,
  None,
  Only,
  OrderNames,
  ResultOf,
  Returned,
  Returning,
  ReturningInput,
  RowInput,
  RowSettings,
  Selected,
  SelectNames,
  TableDefinition,
  TableQueryInput,
  Typed,
  TypedQuery,
  UpdateOf,
  UpdateWhereSettings,
  UpsertOf,
  WhereInput,
  WhereOf,
  WithRow,
  WithRows,
  Writing,
  WritingAll,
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
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W> & { readonly cursor?: string | undefined },
  ): Page<ResultOf<D, G, A, S, W, number>>;
}

/** Reads and writes a defined table. */
export interface MutationTable<D extends TableDefinition> extends QueryTable<D> {
  /** Inserts a row. If the table generates keys, the result's `row` has the primary key. */
  insert<const Columns extends Typed.Returnable<D> = never, Given = unknown>(
    row: Writing<InsertOf<D>, Given>,
    options?: Typed.InsertSettings<Columns>,
  ): WithRow<Typed.Inserted<D, Columns, number>>;

  /** Inserts up to 10,000 rows as one write. */
  insertMany<const Columns extends Typed.Returnable<D> = never, Given = unknown>(
    rows: WritingAll<InsertOf<D>, Given>,
    options?: Typed.InsertSettings<Columns>,
  ): Counted & WithRows<Typed.Inserted<D, Columns, number>>;

  /** Inserts a row, or replaces the entire row with that primary key, or with `merge` what it names. */
  upsert<const Columns extends Typed.Returnable<D> = never, Given = unknown, Merge extends boolean = false>(
    row: Writing<UpsertOf<D, Merge>, Given>,
    options?: Typed.RowSettings<Columns> & Typed.Merging<Merge>,
  ): WithRow<Typed.Inserted<D, Columns, number>>;

  /** Changes some columns of an existing row. */
  update<const Columns extends Typed.Returnable<D> = never, Given = unknown>(
    key: KeyOf<D>,
    set: Writing<ChangesOf<D>, Given>,
    options?: Typed.RowSettings<Columns>,
  ): WithRow<Typed.Returned<D, Columns, number>>;

  /** Adds to columns of an existing row. */
  increment<const Columns extends Typed.Returnable<D> = never>(
    key: KeyOf<D>,
    amounts: AmountsOf<D>,
    options?: Typed.GuardedSettings<D, Columns, 'add'>,
  ): WithRow<Typed.Returned<D, Columns, number>>;

  /** Stores the lesser of each current and given value. */
  min<const Columns extends Typed.Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: Typed.GuardedSettings<D, Columns, 'min'>,
  ): WithRow<Typed.Returned<D, Columns, number>>;

  /** Stores the greater of each current and given value. */
  max<const Columns extends Typed.Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: Typed.GuardedSettings<D, Columns, 'max'>,
  ): WithRow<Typed.Returned<D, Columns, number>>;

  /** Updates up to `limit` matching rows. */
  updateWhere<const Columns extends Typed.Returnable<D> = never, Given = unknown>(
    where: WhereOf<D>,
    set: Writing<UpdateOf<D>, Given>,
    options?: Typed.UpdateWhereSettings<D, Columns>,
  ): Matched & WithRows<Typed.Returned<D, Columns, number>>;

  /** Deletes an existing row. */
  delete<const Columns extends Typed.Returnable<D> = never>(
    key: KeyOf<D>,
    options?: IfVersion & Returning<Columns>,
  ): WithRow<Typed.Returned<D, Columns, number>>;

  /** Deletes up to `limit` matching rows. */
  deleteWhere<const Columns extends Typed.Returnable<D> = never>(
    where: WhereOf<D>,
    options?: Typed.DeleteWhereSettings<D, Columns>,
  ): Matched & WithRows<Typed.Returned<D, Columns, number>>;
}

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
export interface UntypedMutationTable<R extends object> extends UntypedQueryTable<R> {
  /** Inserts a row. */
  insert<const Names extends ReturningInput = never>(
    row: RowInput<R> | Fields<R>,
    options?: InsertSettings<Names>,
  ): WithRow<Returned<R, Names>>;

  /** Inserts up to 10,000 rows as one write. */
  insertMany<const Names extends ReturningInput = never>(
    rows: readonly (RowInput<R> | Fields<R>)[],
    options?: InsertSettings<Names>,
  ): Counted & WithRows<Returned<R, Names>>;

  /** Inserts a row, or replaces the entire row with that primary key, or with `merge` what it names. */
  upsert<const Names extends ReturningInput = never>(
    row: RowInput<R> | Fields<R>,
    options?: RowSettings<Names> & Typed.Merging<boolean>,
  ): WithRow<Returned<R, Names>>;

  /** Changes some columns of an existing row. */
  update<const Names extends ReturningInput = never>(
    key: Fields<R>,
    set: Fields<R>,
    options?: RowSettings<Names>,
  ): WithRow<Returned<R, Names>>;

  /** Adds to columns of an existing row. */
  increment<const Names extends ReturningInput = never>(
    key: Fields<R>,
    amounts: Fields<R>,
    options?: GuardedSettings<R, Names, 'add'>,
  ): WithRow<Returned<R, Names>>;

  /** Stores the lesser of each current and given value. */
  min<const Names extends ReturningInput = never>(
    key: Fields<R>,
    values: Fields<R>,
    options?: GuardedSettings<R, Names, 'min'>,
  ): WithRow<Returned<R, Names>>;

  /** Stores the greater of each current and given value. */
  max<const Names extends ReturningInput = never>(
    key: Fields<R>,
    values: Fields<R>,
    options?: GuardedSettings<R, Names, 'max'>,
  ): WithRow<Returned<R, Names>>;

  /** Updates up to `limit` matching rows. */
  updateWhere<const Names extends ReturningInput = never>(
    where: WhereInput,
    set: Fields<R>,
    options?: UpdateWhereSettings<R, Names>,
  ): Matched & WithRows<Returned<R, Names>>;

  /** Deletes an existing row. */
  delete<const Names extends ReturningInput = never>(
    key: Fields<R>,
    options?: DeleteSettings<Names>,
  ): WithRow<Returned<R, Names>>;

  /** Deletes up to `limit` matching rows. */
  deleteWhere<const Names extends ReturningInput = never>(
    where: WhereInput,
    options?: DeleteWhereSettings<Names>,
  ): Matched & WithRows<Returned<R, Names>>;
}
