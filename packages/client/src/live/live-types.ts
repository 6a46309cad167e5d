import type { KernelError, Row } from '@kimberlite/language';
import type { TypedAnswer } from '@kimberlite/wire/client';
import type { QueryResult, ReadOptions } from '../calls/call-types.ts';
import type { Executor } from '../calls/executor.ts';
import type { Driver } from '../driver/driver.ts';
import type { KimberliteError } from '../session/failure.ts';
import type { ChangeBatch } from '../watch/watch.ts';

/** Options for `Table.live`, and for `live` of a query function. */
export interface LiveOptions {
  /**
   * If true, the client's writes and its other live queries do not wait for this one, so it may show an earlier state
   * than they do. Use it for a slow report.
   * @default false
   */
  readonly mayLag?: boolean | undefined;
  /** Ends the live query with an `Aborted` error. */
  readonly signal?: AbortSignal | undefined;
}

/** The result of a live query in one committed state. */
export interface LiveResult<R = Row> {
  /** Distinguishes a result from the other states of a {@link LiveSnapshot}. */
  readonly status: 'ready';
  /**
   * The matching rows. An unchanged row, related row or list of them is the same object as in the previous result, so
   * do not modify it.
   */
  readonly rows: readonly R[];
  /** True if the result was cut off at `limit`, which defaults to 1,000. */
  readonly more: boolean;
  /** The position at which this result was first read. It increases with each result. */
  readonly position: number;
  readonly error?: undefined;
}

/** The state of a live query. While it fails, `rows` holds the last result. */
export type LiveSnapshot<R = Row> =
  | { readonly status: 'loading'; readonly rows: readonly R[]; readonly error?: undefined }
  | LiveResult<R>
  | { readonly status: 'failed'; readonly rows: readonly R[]; readonly error: KimberliteError };

/** The members of a query that a live query inspects. The table interprets the others. */
export interface LiveQueryInput {
  readonly where?: unknown;
  readonly limit?: number | undefined;
}

/**
 * A table query or a query function that a node keeps current. The node updates all of a client's live queries of one
 * tenant together, in a round.
 */
export interface RoundSource<Result> {
  readonly driver: Driver;
  readonly tenantId: number;
  readonly body: Uint8Array;
  /** A cheap query that the same token may make, for the position at which to start. */
  readonly startBody: Uint8Array;
  /** Converts an answer. It may throw a `KimberliteError`. */
  readonly resultOf: (answer: TypedAnswer, position: number) => Result;
  readonly errorOf: (error: KernelError) => KimberliteError;
}

/** The table or projection that a live query reads. */
export interface LiveSource<R, Query extends LiveQueryInput> {
  /** Reads the schema, and watches related tables and the source table of a projection. */
  readonly database: Pick<Executor, 'query' | 'watch'>;
  readonly tenantId: number;
  readonly name: string;
  /** The table's `query`. */
  readonly query: (query: Query, options: ReadOptions) => Promise<QueryResult<R>>;
  /** The table's `watch`. It must apply the same rules to `where` as `query` does. */
  readonly watch: (options: LiveWatchOptions<Query>) => Changes;
  /** Lets a node run the query. Without it, the client repeats the query itself, as it does with older nodes. */
  readonly rounds?: (() => RoundSource<QueryResult<R>>) | undefined;
}

export interface LiveWatchOptions<Query extends LiveQueryInput> {
  readonly where?: NonNullable<Query['where']>;
  readonly from: number;
  readonly signal: AbortSignal;
}

/** The part of a watch that a live query uses. */
export interface Changes {
  batches(): AsyncIterable<ChangeBatch<unknown>>;
}
