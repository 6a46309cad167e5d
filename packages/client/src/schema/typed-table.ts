import type { Omittable } from '@kimberlite/base';
import type { MomentInput } from '@kimberlite/language';
import type { QueryResult, ReadOptions, ScanOptions } from '../calls/call-types.ts';
import type { Loaded, LoadOptions } from '../calls/load.ts';
import type { Expiry } from '../calls/write-types.ts';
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
  OrderIn,
  ResultOf,
  Selected,
  SelectIn,
  SelectNames,
  TypedQuery,
} from './query-types.ts';
import type { InsertOf, KeyOf, RowOf } from './row-types.ts';
import type { Defined, TableWrites } from './table-writes.ts';
import type { Computing } from './computed-types.ts';

// The handles of defined tables. At run time they are a `Table` and a `TransactionTable` with a schema mapping. Each
// method has one signature, because the compiler's errors for overloads are hard to read.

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

interface Loading<D extends TableDefinition> {
  /**
   * Inserts any number of rows, in order, in batches that fit a request. **It is not atomic.** If a batch fails, the
   * earlier ones stay, and the error's `details.loaded` is their number of rows.
   */
  load<Given = unknown>(
    rows:
      | WritingAll<InsertOf<D>, Given>
      | Iterable<Writing<InsertOf<D>, Given>>
      | AsyncIterable<Writing<InsertOf<D>, Given>>,
    options?: LoadOptions & Expiry<Date>,
  ): Promise<Loaded>;
}

/**
 * A handle for a defined table, returned by `Tenant.table`. Timestamps are Dates, conditions follow SQL's null rules,
 * and an `undefined` field of a row is absent. A failed call rejects with a `KimberliteError`.
 * @typeParam Int How int columns are returned: `bigint` for a client with `ints: 'bigint'`.
 */
export interface TypedTable<D extends TableDefinition, Int = number>
  extends TableWrites<Defined<D, Int>, 'client'>,
    Omittable<Loading<D>> {
  /** The id of the tenant that owns the table. */
  readonly tenantId: number;
  /** The name of the table. */
  readonly name: string;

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
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C> & Page,
    options?: ReadOptions,
  ): Promise<QueryResult<ResultOf<Computing<D, C, W>, G, A, S, W, Int>>>;

  /** Yields every matching row from one snapshot, reading a page at a time. `limit` caps the total. */
  scan<
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C> & Past,
    options?: ScanOptions,
  ): AsyncGenerator<ResultOf<Computing<D, C, W>, G, A, S, W, Int>, undefined>;

  /** Returns the current result of a query and each later one. See {@link LiveQuery}. */
  live<
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C>,
    options?: LiveOptions,
  ): LiveQuery<ResultOf<Computing<D, C, W>, G, A, S, W, Int>>;

  /** Watches the committed changes of rows that match `where` before or after the change. See {@link Watch}. */
  watch(options?: WatchOptions & WatchFilter<D>): Watch<RowOf<D, Int>>;
}

/**
 * Records a transaction's writes to a defined table. The methods take what those of {@link TypedTable} take, and can be
 * chained. Nothing is sent until the callback returns.
 */
export interface TypedTransactionTable<D extends TableDefinition, Int = number>
  extends TableWrites<Defined<D, Int>, 'transaction', TypedTransactionTable<D, Int>> {
  /** Requires that a row exists before the transaction, or that it satisfies `exists: false`, `version` or `where`. */
  require(
    key: KeyOf<D>,
    condition?: { readonly exists?: boolean; readonly version?: number; readonly where?: GuardOf<D> },
  ): TypedTransactionTable<D, Int>;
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
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C> & Omit<Page, 'at'>,
  ): Promise<QueryResult<ResultOf<Computing<D, C, W>, G, A, S, W, Int>>>;

  /**
   * Yields every matching row, reading a page at a time. The loop may write to the table; the scan does not see that.
   */
  scan<
    const G extends Grouping<Computing<D, C>> = never,
    const A extends AggregatesOf<Computing<D, C>> = None,
    const S extends SelectIn<D, C, W, G, A> = '*',
    const O extends OrderIn<D, C, W, G, A> = never,
    const W = None,
    const C = None,
  >(
    query?: TypedQuery<D, G, A, S, O, W, C>,
    options?: Pick<ScanOptions, 'pageSize'>,
  ): AsyncGenerator<ResultOf<Computing<D, C, W>, G, A, S, W, Int>, undefined>;
}
