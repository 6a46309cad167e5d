import type {
  Aggregates,
  CommandResult,
  Expiring,
  MomentInput,
  Nulls,
  OrderBy,
  Plan,
  QueryAggregates,
  Row,
  TextSearch,
  TimeGroup,
  Where,
  With,
} from '@kimberlite/language';
import type { CallOptions } from '../driver/call-options.ts';
import type { KimberliteError } from '../session/failure.ts';
import type { ComputedInput, WhereInput, WithInput } from './typed-rows.ts';

/** Options for any write. Unknown options are rejected. */
export interface WriteOptions extends CallOptions {
  /**
   * Makes the write safe to retry, even from another process: the same command with the same key returns the first
   * outcome, even a rejection. A different command fails with `DuplicateIdempotencyId`.
   *
   * A key has at most 128 bytes. A tenant remembers keys for a day, by default up to a million of them.
   */
  readonly idempotencyKey?: string | undefined;
}

/**
 * Options for `Table.insert`. Set `ttlMs` (milliseconds after the write) or `expiresAt` (microseconds since 1970; null
 * for never) to make the row expire.
 */
export interface InsertOptions extends WriteOptions, Expiring {}

/** Options for `Table.update` and `Table.upsert`. */
export interface RowWriteOptions extends InsertOptions {
  /**
   * Writes only if the row's `$version` equals this value; otherwise fails with `PreconditionFailed`. In an upsert, 0
   * requires that the row does not exist. An explicit `undefined` is rejected, because it would skip the check.
   */
  readonly ifVersion?: number;
}

/** Options for any read. */
export interface ReadOptions extends CallOptions {
  /**
   * How current the result must be:
   * - `'linearizable'`: the result includes every acknowledged write.
   * - `{ atLeast: position }`: any replica answers once it has applied that position.
   * - `'local'`: any replica answers from its own state, which may be stale.
   * @default 'linearizable'
   */
  readonly consistency?: 'linearizable' | 'local' | { readonly atLeast: number };
}

/** Options for `Table.get`. */
export interface GetOptions extends ReadOptions {
  /**
   * The columns to return. May include `*`, `$version` and `$expiresAt`.
   * @default all columns of the table
   */
  readonly select?: readonly string[];
}

/** Options for `Table.scan`. `timeoutMs` applies to each page. */
export interface ScanOptions extends ReadOptions {
  /**
   * The rows to read at a time, up to 10,000.
   * @default 1000
   */
  readonly pageSize?: number;
  /**
   * Whether all pages show the same state. With false, each page shows the latest state, so a row whose sort key
   * changes during the scan may be missed or repeated.
   * @default true
   */
  readonly snapshot?: boolean;
}

/** The result of a committed write. */
export interface WriteResult {
  /** The command's sequence number in the cluster, and the new `$version` of each row that it wrote. */
  readonly position: number;
  /** The cluster's time for the command, in microseconds since 1970. */
  readonly timestamp: number;
  /** The log entry that holds the command. Several commands can share one. */
  readonly op: number;
  /** True if the idempotency key was already used: this is the original result, and nothing was written again. */
  readonly isReplay: boolean;
  /** Data specific to the command, such as the build state of a new index. */
  readonly result?: unknown;
}

/** The result of a committed transaction. */
export interface TransactionResult extends WriteResult {
  /** The result of each command, in order; null for a command without one. */
  readonly results: readonly (CommandResult | null)[];
}

/** The result of one command in a list passed to `Database.exec`. Check `ok` first. */
export type ExecResult =
  ({ readonly ok: true } & WriteResult) | { readonly ok: false; readonly error: KimberliteError };

/** One page of query results. */
export interface QueryResult<R = Row> {
  /** The matching rows, or one row per group. */
  readonly rows: readonly R[];
  /** Present if there may be more rows. Repeat the query with it to get the next page. */
  readonly cursor?: string;
  /** The position of the state that was read. Pass it to `watch({ from })` to receive every later change. */
  readonly position: number;
  /** The cluster's time for that state, in microseconds since 1970. */
  readonly timestamp: number;
  /** How the query ran. Present with `explain: true`. */
  readonly plan?: Plan;
  /**
   * For a `local` read, microseconds since the replica last had everything that a primary reported as committed; null
   * if it never had.
   */
  readonly staleForUs?: number | null;
}

/** A query on one table or projection. */
export interface TableQuery {
  /**
   * Conditions that must all hold: `eq` (or a bare value), `ne`, `lt`, `lte`, `gt`, `gte`, `in`, `prefix` and
   * `contains`. Combine them with `and`, `or` and `not`. `in` takes up to 10,000 values. A name may be a path through
   * references, such as `'customer.name'`, and a relation takes `some` or `none`.
   * @example { ward: 2, name: { prefix: 'A' } }
   */
  readonly where?: Where;
  /**
   * How conditions treat null: as in SQL, or as the lowest value.
   * @default the client's `nulls`
   */
  readonly nulls?: Nulls;
  /**
   * Finds rows by the words in a text index. Without `orderBy`, the best matches come first.
   * @example { index: 'words', text: 'green tea' }
   */
  readonly search?: TextSearch;
  /** Returns one row for each combination of these columns' values. */
  readonly groupBy?: readonly string[];
  /**
   * Values to compute for each group, by result column: `count`, `countDistinct`, `sum`, `avg`, `min` or `max`. Without
   * `groupBy`, all matching rows form one group.
   * @example { n: 'count', total: { sum: 'amount' } }
   */
  readonly aggregates?: Aggregates;
  /**
   * Conditions on the groups. They name the result's columns.
   * @example { n: { gte: 10 } }
   */
  readonly having?: Where;
  /**
   * Adds related rows to each row: a row or null for a reference, and a list for its inverse. A grouped query cannot
   * have it.
   * @example { customer: true, lines: { orderBy: ['position'], limit: 5 } }
   */
  readonly with?: With;
  /**
   * The columns to return. May include `*`, `$version` and `$expiresAt`.
   * @default all columns of the table
   */
  readonly select?: readonly string[];
  /**
   * The sort order. The primary key breaks ties.
   * @example ['ward', { column: 'name', direction: 'desc' }]
   */
  readonly orderBy?: readonly OrderBy[];
  /**
   * The maximum number of rows in this page, up to 10,000.
   * @default 1000
   */
  readonly limit?: number;
  /**
   * The number of rows to skip before the first page. A `cursor` is already past them.
   * @default 0
   */
  readonly offset?: number;
  /** The `cursor` of the previous page. Omit it for the first page. */
  readonly cursor?: string | undefined;
  /**
   * Adds a `plan` to the result, with the index used and the rows examined.
   * @default false
   */
  readonly explain?: boolean;
  /**
   * Reads the rows as of a past position (a number) or time (ISO 8601, or `{ timestamp }` in microseconds since 1970).
   * Fails with `PositionUnavailable` outside the retained history.
   */
  readonly at?: MomentInput;
}

/** The argument of `Table.query`: every field of a {@link TableQuery}, with Dates and time groups allowed. */
export interface TableQueryInput
  extends Omit<TableQuery, 'where' | 'groupBy' | 'aggregates' | 'having' | 'with' | 'at'> {
  /**
   * Adds columns to each row, which the other members can name.
   * @example { total: { multiply: ['quantity', 'product.price'] } }
   */
  readonly computed?: ComputedInput;
  /**
   * Values to compute for each group: from its rows as in {@link TableQuery}, or by an operation on the group's other
   * columns.
   */
  readonly aggregates?: QueryAggregates<Date>;
  /** Conditions that must all hold. {@link TableQuery} lists the operators. */
  readonly where?: WhereInput;
  /**
   * Returns one row for each combination of these columns' values, or of their hours, days, months or years.
   * @example ['ward', { column: 'admitted', unit: 'month' }]
   */
  readonly groupBy?: readonly (string | TimeGroup)[];
  /** Conditions on the groups. They name the result's columns. */
  readonly having?: WhereInput;
  /** Adds related rows to each row: a row or null for a reference, and a list for its inverse. */
  readonly with?: WithInput;
  /** Reads the rows as of a past position or time. A number is a position. */
  readonly at?: MomentInput | Date;
}
