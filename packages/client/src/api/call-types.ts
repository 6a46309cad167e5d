import type { Aggregates, Expiring, OrderBy, Plan, MomentInput, Row, Where } from '@kimberlite/kernel';
import type { CallOptions } from '../transport/driver.ts';
import type { KimberliteError } from '../session/failure.ts';
import type { resultsOf } from './transaction.ts';

export interface WriteOptions extends CallOptions {
  /** Makes the command take effect once across clients and restarts, within the documented window. */
  readonly idempotencyKey?: string | undefined;
}

/** When the row is to expire: `ttlMs` after the write, or `expiresAt` (microseconds since 1970; null: never). */
export interface InsertOptions extends WriteOptions, Expiring {}

export interface RowWriteOptions extends InsertOptions {
  /** Applies only while the row's `$version` is this (of an upsert, 0: while there is no such row). */
  readonly ifVersion?: number;
}

export interface ReadOptions extends CallOptions {
  /** Default `linearizable`. `local` may be stale; `{ atLeast }` has seen that position. */
  readonly consistency?: 'linearizable' | 'local' | { readonly atLeast: number };
}

export interface GetOptions extends ReadOptions {
  readonly select?: readonly string[];
}

/** What a command that was applied gives back. */
export interface WriteResult {
  /** Running number of the command; the row's `$version` after it. */
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
  readonly op: number;
  /** True when the idempotency key had been used before: this is the first outcome again. */
  readonly isReplay: boolean;
  readonly result?: unknown;
}

export interface TransactionResult extends WriteResult {
  /** What each command gave back, in their order; null for one that gives nothing. */
  readonly results: ReturnType<typeof resultsOf>;
}

/** One command of `exec([…])`. */
export type ExecResult =
  | ({ readonly ok: true } & WriteResult)
  | { readonly ok: false; readonly error: KimberliteError };

export interface QueryResult<R = Row> {
  readonly rows: readonly R[];
  /** Present when there may be more rows: pass it to the same query again. */
  readonly cursor?: string;
  readonly position: number;
  readonly timestamp: number;
  readonly plan?: Plan;
  /** Of a `local` read: microseconds since the replica last had all that a primary said was committed; null if it never did. */
  readonly staleForUs?: number | null;
}

export interface TableQuery {
  readonly where?: Where;
  /** One row for each combination of these columns' values; with `aggregates` alone, one for all rows. */
  readonly groupBy?: readonly string[];
  /** Such as `{ n: 'count', total: { sum: 'amount' } }`; also avg, min and max. */
  readonly aggregates?: Aggregates;
  readonly select?: readonly string[];
  readonly orderBy?: readonly OrderBy[];
  readonly limit?: number;
  /** Of the answer before. Undefined: from the beginning. */
  readonly cursor?: string | undefined;
  readonly explain?: boolean;
  /** The rows as they were behind that position, or at that time: ISO 8601, or `{ timestamp }` in microseconds since 1970. */
  readonly at?: MomentInput;
}
