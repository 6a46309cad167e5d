import type { MomentInput } from '@kimberlite/kernel';
import type { QueryResult, ReadOptions, ScanOptions, WriteOptions, WriteResult } from '../calls/call-types.ts';
import type { Loaded, LoadOptions } from '../calls/load.ts';
import type {
  Assignments,
  Chained,
  Counted,
  Expiry,
  FirstRows,
  Guard,
  IfVersion,
  Matched,
  Pending,
  Returning,
  ReturningInput,
  WithRow,
  WithRows,
} from '../calls/write-types.ts';
import type { LiveQuery } from '../live/live-query.ts';
import type { LiveOptions } from '../live/live-types.ts';
import type { Watch, WatchOptions } from '../watch/watch.ts';
import type { None } from './columns.ts';
import type { TableDefinition } from './define-table.ts';
import type { Writing, WritingAll } from './json-column.ts';
import type {
  AggregatesOf,
  Grouping,
  GuardOf,
  Ordering,
  OrderNames,
  ResultOf,
  Selected,
  SelectNames,
  Sortable,
  TypedQuery,
  WhereOf,
} from './query-types.ts';
import type {
  AmountsOf,
  BoundsOf,
  ChangesOf,
  InsertOf,
  KeyNames,
  KeyOf,
  Picked,
  RowOf,
  Selectable,
  UpdateOf,
  UpsertOf,
} from './row-types.ts';

// The handles of defined tables. At run time they are a `Table` and a `TransactionTable` with a schema mapping. Each
// method has one signature, because the compiler's errors for overloads are hard to read.

export type Returnable<D extends TableDefinition> = ReturningInput<Selectable<D> | '*'>;

/** The row that `returning` asks for; `never` without it. */
export type Returned<D extends TableDefinition, Columns, Int> = Columns extends readonly (infer Name)[]
  ? Picked<RowOf<D, Int>, Name>
  : RowOf<D, Int>;

/** Without `returning`, an insert returns the primary key if the cluster can generate it. */
export type Inserted<D extends TableDefinition, Columns, Int> = [Columns] extends [never]
  ? [Extract<D['columns'][KeyNames<D>], { readonly generated: 'id' | 'uuid' }>] extends [never]
    ? never
    : Picked<RowOf<D, Int>, D['primaryKey'][number]>
  : Returned<D, Columns, Int>;

export type InsertSettings<Columns> = Expiry<Date> & Returning<Columns>;
export type RowSettings<Columns> = InsertSettings<Columns> & IfVersion;
type Changes<D extends TableDefinition> = Assignments<UpdateOf<D>, AmountsOf<D>, BoundsOf<D>>;

export type GuardedSettings<D extends TableDefinition, Columns, Own extends string> = RowSettings<Columns> &
  Guard<GuardOf<D>> &
  Omit<Changes<D>, Own>;

export type DeleteWhereSettings<D extends TableDefinition, Columns> = FirstRows<Ordering<Sortable<D>>> &
  Returning<Columns>;

export type UpdateWhereSettings<D extends TableDefinition, Columns> = DeleteWhereSettings<D, Columns> &
  Expiry<Date> &
  Omit<Changes<D>, 'set'>;

/** The option that makes an upsert change only what it names. */
export interface Merging<Merge> {
  /** If the row exists, it keeps the columns and the expiry that the call does not name. The row needs only its key. */
  readonly merge?: Merge;
}

/** Which changes a watch yields. */
interface WatchFilter<D extends TableDefinition> extends Pick<TypedQuery<D>, 'nulls'> {
  /** Conditions that must all hold. */
  readonly where?: GuardOf<D>;
}

/** The member that `query` and `scan` add to a {@link TypedQuery}. */
interface Past {
  /** Reads the rows as of a past position or time, within the retained history. */
  readonly at?: MomentInput | Date;
}

/** The members that `query` adds to a {@link TypedQuery}. */
interface Page extends Past {
  /** The `cursor` of the previous page. Omit it for the first page. */
  readonly cursor?: string | undefined;
  /** Adds a `plan` to the result, with the index used and the rows examined. */
  readonly explain?: boolean;
}

/**
 * A handle for a defined table, returned by `Tenant.table`. Timestamps are Dates, conditions follow SQL's null rules,
 * and an `undefined` field of a row is absent. A failed call rejects with a `KimberliteError`.
 * @typeParam Int How int columns are returned: `bigint` for a client with `ints: 'bigint'`.
 */
export interface TypedTable<D extends TableDefinition, Int = number> {
  /** The id of the tenant that owns the table. */
  readonly tenantId: number;
  /** The name of the table. */
  readonly name: string;

  /**
   * Inserts a row. If the table generates keys, the result's `row` has the primary key.
   * @throws `DuplicateKey` if a row has that primary key.
   * @example
   * const { row } = await patients.insert({ name: 'Ada' }, { returning: true });
   */
  insert<const Columns extends Returnable<D> = never, Given = unknown>(
    row: Writing<InsertOf<D>, Given>,
    options?: WriteOptions & InsertSettings<Columns>,
  ): Promise<WriteResult & WithRow<Inserted<D, Columns, Int>>>;

  /** Inserts up to 10,000 rows: all of them or none. */
  insertMany<const Columns extends Returnable<D> = never, Given = unknown>(
    rows: WritingAll<InsertOf<D>, Given>,
    options?: WriteOptions & InsertSettings<Columns>,
  ): Promise<WriteResult & Counted & WithRows<Inserted<D, Columns, Int>>>;

  /**
   * Inserts any number of rows, in order, in batches that fit a request. **It is not atomic.** If a batch fails, the earlier
   * ones stay, and the error's `details.loaded` is their number of rows.
   */
  load<Given = unknown>(
    rows:
      | WritingAll<InsertOf<D>, Given>
      | Iterable<Writing<InsertOf<D>, Given>>
      | AsyncIterable<Writing<InsertOf<D>, Given>>,
    options?: LoadOptions & Expiry<Date>,
  ): Promise<Loaded>;

  /**
   * Inserts a row, or replaces the entire row with that primary key, including its expiry. An omitted column takes its
   * default, not its old value, unless you pass `merge: true`.
   */
  upsert<const Columns extends Returnable<D> = never, Given = unknown, Merge extends boolean = false>(
    row: Writing<UpsertOf<D, Merge>, Given>,
    options?: WriteOptions & RowSettings<Columns> & Merging<Merge>,
  ): Promise<WriteResult & WithRow<Inserted<D, Columns, Int>>>;

  /**
   * Changes some columns of an existing row. `set` may repeat the key, which cannot change.
   * @throws `RowNotFound` if the row does not exist.
   */
  update<const Columns extends Returnable<D> = never, Given = unknown>(
    key: KeyOf<D>,
    set: Writing<ChangesOf<D>, Given>,
    options?: WriteOptions & RowSettings<Columns>,
  ): Promise<WriteResult & WithRow<Returned<D, Columns, Int>>>;

  /**
   * Atomically adds to columns of an existing row. A null counts as 0, and overflow is an error.
   * @throws `RowNotFound` if the row does not exist, or `PreconditionFailed` if it does not match `where`.
   * @example
   * await accounts.increment({ id: 1 }, { balance: -30 }, { where: { balance: { gte: 30 } } });
   */
  increment<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    amounts: AmountsOf<D>,
    options?: WriteOptions & GuardedSettings<D, Columns, 'add'>,
  ): Promise<WriteResult & WithRow<Returned<D, Columns, Int>>>;

  /** Like {@link increment}, but stores the lesser of each current and given value. It replaces a null. */
  min<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: WriteOptions & GuardedSettings<D, Columns, 'min'>,
  ): Promise<WriteResult & WithRow<Returned<D, Columns, Int>>>;

  /** Like {@link increment}, but stores the greater of each current and given value. It replaces a null. */
  max<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: WriteOptions & GuardedSettings<D, Columns, 'max'>,
  ): Promise<WriteResult & WithRow<Returned<D, Columns, Int>>>;

  /**
   * Atomically updates up to `limit` matching rows, 10,000 by default. `{}` matches every row. The result's `more` is
   * true if further rows matched.
   * @example
   * const { rows } = await jobs.updateWhere({ worker: null }, { worker: 'a' }, { limit: 1, returning: true });
   */
  updateWhere<const Columns extends Returnable<D> = never, Given = unknown>(
    where: WhereOf<D>,
    set: Writing<UpdateOf<D>, Given>,
    options?: WriteOptions & UpdateWhereSettings<D, Columns>,
  ): Promise<WriteResult & Matched & WithRows<Returned<D, Columns, Int>>>;

  /**
   * Deletes the row with this primary key.
   * @throws `RowNotFound` if the row does not exist.
   */
  delete<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    options?: WriteOptions & IfVersion & Returning<Columns>,
  ): Promise<WriteResult & WithRow<Returned<D, Columns, Int>>>;

  /**
   * Atomically deletes up to `limit` matching rows, 10,000 by default. `{}` matches every row. The result's `more` is
   * true if further rows matched.
   */
  deleteWhere<const Columns extends Returnable<D> = never>(
    where: WhereOf<D>,
    options?: WriteOptions & DeleteWhereSettings<D, Columns>,
  ): Promise<WriteResult & Matched & WithRows<Returned<D, Columns, Int>>>;

  /** Returns the row with this primary key, or null if there is none. */
  get<S extends SelectNames<D> | '*' = '*'>(
    key: KeyOf<D>,
    options?: ReadOptions & { readonly select?: readonly S[] },
  ): Promise<Selected<D, S, Int> | null>;

  /**
   * Returns one page of matching rows, up to 1,000 by default.
   * @example
   * const { rows } = await patients.query({ groupBy: ['ward'], aggregates: { n: 'count' }, orderBy: ['n'] });
   */
  query<
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W> & Page,
    options?: ReadOptions,
  ): Promise<QueryResult<ResultOf<D, G, A, S, W, Int>>>;

  /** Yields every matching row from one snapshot, reading a page at a time. `limit` caps the total. */
  scan<
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W> & Past,
    options?: ScanOptions,
  ): AsyncGenerator<ResultOf<D, G, A, S, W, Int>, undefined>;

  /** Returns the current result of a query and each later one. See {@link LiveQuery}. */
  live<
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(query?: TypedQuery<D, G, A, S, O, W>, options?: LiveOptions): LiveQuery<ResultOf<D, G, A, S, W, Int>>;

  /** Watches the committed changes of rows that match `where` before or after the change. See {@link Watch}. */
  watch(options?: WatchOptions & WatchFilter<D>): Watch<RowOf<D, Int>>;
}

/**
 * Records a transaction's writes to a defined table. The methods take what those of {@link TypedTable} take, and can be
 * chained. Nothing is sent until the callback returns.
 */
export interface TypedTransactionTable<D extends TableDefinition, Int = number> {
  /** Requires that a row exists before the transaction, or that it satisfies `exists: false`, `version` or `where`. */
  require(
    key: KeyOf<D>,
    condition?: { readonly exists?: boolean; readonly version?: number; readonly where?: GuardOf<D> },
  ): TypedTransactionTable<D, Int>;

  /** Inserts a row. The transaction fails if a row has that primary key. */
  insert<const Columns extends Returnable<D> = never, Given = unknown>(
    row: Writing<InsertOf<D>, Given>,
    options?: InsertSettings<Columns>,
  ): Chained<TypedTransactionTable<D, Int>, Inserted<D, Columns, Int>>;

  /** Inserts several rows, as one of the transaction's commands. */
  insertMany<const Columns extends Returnable<D> = never, Given = unknown>(
    rows: WritingAll<InsertOf<D>, Given>,
    options?: InsertSettings<Columns>,
  ): TypedTransactionTable<D, Int> & Pending<Counted & WithRows<Inserted<D, Columns, Int>>>;

  /** Inserts a row, or replaces the entire row, or with `merge` what it names. `ifVersion: 0` requires that the row does not exist. */
  upsert<const Columns extends Returnable<D> = never, Given = unknown, Merge extends boolean = false>(
    row: Writing<UpsertOf<D, Merge>, Given>,
    options?: RowSettings<Columns> & Merging<Merge>,
  ): Chained<TypedTransactionTable<D, Int>, Inserted<D, Columns, Int>>;

  /** Changes columns outside the primary key. The transaction fails if the row does not exist. */
  update<const Columns extends Returnable<D> = never, Given = unknown>(
    key: KeyOf<D>,
    set: Writing<ChangesOf<D>, Given>,
    options?: RowSettings<Columns>,
  ): Chained<TypedTransactionTable<D, Int>, Returned<D, Columns, Int>>;

  /** Adds to columns. The transaction fails if the row does not exist or does not match `where`. */
  increment<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    amounts: AmountsOf<D>,
    options?: GuardedSettings<D, Columns, 'add'>,
  ): Chained<TypedTransactionTable<D, Int>, Returned<D, Columns, Int>>;

  /** Like {@link increment}, but stores the lesser of each current and given value. */
  min<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: GuardedSettings<D, Columns, 'min'>,
  ): Chained<TypedTransactionTable<D, Int>, Returned<D, Columns, Int>>;

  /** Like {@link increment}, but stores the greater of each current and given value. */
  max<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    values: BoundsOf<D>,
    options?: GuardedSettings<D, Columns, 'max'>,
  ): Chained<TypedTransactionTable<D, Int>, Returned<D, Columns, Int>>;

  /** Updates up to `limit` matching rows, if there are any. */
  updateWhere<const Columns extends Returnable<D> = never, Given = unknown>(
    where: WhereOf<D>,
    set: Writing<UpdateOf<D>, Given>,
    options?: UpdateWhereSettings<D, Columns>,
  ): TypedTransactionTable<D, Int> & Pending<Matched & WithRows<Returned<D, Columns, Int>>>;

  /** Deletes a row. The transaction fails if the row does not exist. */
  delete<const Columns extends Returnable<D> = never>(
    key: KeyOf<D>,
    options?: IfVersion & Returning<Columns>,
  ): Chained<TypedTransactionTable<D, Int>, Returned<D, Columns, Int>>;

  /** Deletes up to `limit` matching rows, if there are any. */
  deleteWhere<const Columns extends Returnable<D> = never>(
    where: WhereOf<D>,
    options?: DeleteWhereSettings<D, Columns>,
  ): TypedTransactionTable<D, Int> & Pending<Matched & WithRows<Returned<D, Columns, Int>>>;
}

/** A defined table in `Tenant.transact`. It reads the transaction's snapshot, and records writes. */
export interface TypedReadingTable<D extends TableDefinition, Int = number> extends TypedTransactionTable<D, Int> {
  /** Returns the row with this primary key, or null. With `select`, changes to other columns cause no conflict. */
  get<S extends SelectNames<D> | '*' = '*'>(
    key: KeyOf<D>,
    options?: { readonly select?: readonly S[] },
  ): Promise<Selected<D, S, Int> | null>;

  /** Returns one page of matching rows, up to 1,000 by default. */
  query<
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(query?: TypedQuery<D, G, A, S, O, W> & Omit<Page, 'at'>): Promise<QueryResult<ResultOf<D, G, A, S, W, Int>>>;

  /** Yields every matching row, reading a page at a time. The loop may write to the table; the scan does not see that. */
  scan<
    const G extends Grouping<D> = never,
    const A extends AggregatesOf<D> = None,
    S extends SelectNames<D, G, A> | '*' = '*',
    O extends OrderNames<D, G, A> = never,
    const W = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W>,
    options?: Pick<ScanOptions, 'pageSize'>,
  ): AsyncGenerator<ResultOf<D, G, A, S, W, Int>, undefined>;
}
