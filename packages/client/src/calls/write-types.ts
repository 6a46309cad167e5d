import type { OrderBy } from '@kimberlite/language';
import type { WriteOptions, WriteResult } from './call-types.ts';

// The options and results that untyped and typed tables share, inside and outside transactions.

/** When a row expires. Set at most one field. */
export interface Expiry<Time> {
  /**
   * The time, or null for never. A number is in microseconds since 1970. By default an update keeps the row's expiry,
   * and other writes set none.
   */
  readonly expiresAt?: Time | null;
  /** Time to live in milliseconds from the write, by the cluster's clock. */
  readonly ttlMs?: number;
}

/** Guards a write by the row's version. */
export interface IfVersion {
  /**
   * Writes only if the row's `$version` equals this value; otherwise fails with `PreconditionFailed`. In an upsert, 0
   * requires that the row does not exist.
   */
  readonly ifVersion?: number;
}

/** Makes an upsert change only what it names. */
export interface Merging<Merge> {
  /** If the row exists, it keeps the columns and the expiry that the call does not name. The row needs only its key. */
  readonly merge?: Merge;
}

/** What a write returns: `true` for all columns, or a list that may include `$version` and `$expiresAt`. */
export type ReturningInput<Name = string> = true | readonly Name[];

/** Makes a write return its rows, as `row` or `rows` in the result. */
export interface Returning<Columns> {
  /** Returns each row as written, or as it was when deleted: `true` for all columns, or a list of them. */
  readonly returning?: Columns;
}

/** Further changes in the same write. A column may appear in only one of them. */
export interface Assignments<Values, Amounts = Values, Bounds = Values> {
  /** Stores these values. */
  readonly set?: Values;
  /** Adds these amounts. */
  readonly add?: Amounts;
  /** Lowers each column to at most this value. */
  readonly min?: Bounds;
  /** Raises each column to at least this value. */
  readonly max?: Bounds;
}

/** Guards a write by the row's values. */
export interface Guard<Where> {
  /** Writes only if the row matches before the change; otherwise fails with `PreconditionFailed`. */
  readonly where?: Where;
}

/** Which of the matching rows `updateWhere` and `deleteWhere` change. */
export interface FirstRows<Order = OrderBy> {
  /**
   * The order in which rows are chosen, which matters if more than `limit` match.
   * @default primary key order
   */
  readonly orderBy?: readonly Order[];
  /**
   * The maximum number of rows, up to 10,000.
   * @default 10000
   */
  readonly limit?: number;
}

// The options in the overloads of untyped tables, apart from those of the call.

export type InsertSettings<Names> = Expiry<number | Date> & Returning<Names>;
export type RowSettings<Names> = InsertSettings<Names> & IfVersion;
export type MergeSettings<Names> = RowSettings<Names> & { readonly merge: boolean };
export type DeleteSettings<Names> = IfVersion & Returning<Names>;

/** The outcome of `insertMany`. */
export interface Counted {
  /** The number of rows written or deleted. */
  readonly count: number;
}

/** The outcome of `updateWhere` and `deleteWhere`. */
export interface Matched extends Counted {
  /** Whether further rows matched and were left unchanged. */
  readonly more: boolean;
}

/** Adds `row` to a result, unless the write returns none. */
export type WithRow<R> = [R] extends [never] ? unknown : { readonly row: R };

/** Adds `rows`, in the order written, to a result, unless the write returns none. */
export type WithRows<R> = [R] extends [never] ? unknown : { readonly rows: readonly R[] };

/** Options for creating a tenant, table, index or projection. */
export interface CreateOptions extends WriteOptions {
  /** Succeeds without a change if the name is taken. The definitions are not compared. */
  readonly ifNotExists?: boolean;
}

/** Options for deleting a tenant, table, index or projection. */
export interface DropOptions extends WriteOptions {
  /** Succeeds without a change if there is nothing to delete. */
  readonly ifExists?: boolean;
}

/** The result of creating or deleting a tenant, table, index or projection. */
export interface SchemaResult extends WriteResult {
  /** Present with `ifNotExists` or `ifExists`: true if nothing changed. */
  readonly skipped?: boolean;
}

declare const pending: unique symbol;

/** Stands for the result of a write in a transaction. Return it from the callback to receive that result. */
export interface Pending<T> {
  readonly [pending]: T;
}

/** Adds `returned` to a transaction's result if the callback returned pending results: one, a list or an object. */
export type WithReturned<T> = 0 extends 1 & T
  ? unknown
  : [T] extends [Pending<infer Result>]
    ? { readonly returned: Result }
    : [T] extends [readonly Pending<unknown>[] | Readonly<Record<string, Pending<unknown>>>]
      ? { readonly returned: { readonly [K in keyof T]: T[K] extends Pending<infer Result> ? Result : never } }
      : unknown;

/** Writes that have results, as a callback may return them: one, a list or an object. */
export type PendingWrites = Pending<unknown> | readonly Pending<unknown>[] | Readonly<Record<string, Pending<unknown>>>;

/** The results of {@link PendingWrites}, in the same shape. */
export type ResultsOf<T> = WithReturned<T> extends { readonly returned: infer Results } ? Results : T;

/** What a write in a transaction returns: the handle, which also stands for the write's row if there is one. */
export type Chained<Handle, R, Otherwise = Handle> = [R] extends [never]
  ? Otherwise
  : Handle & Pending<{ readonly row: R }>;
