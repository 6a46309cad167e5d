import type { Row, TimeGroup, With } from '@kimberlite/language';
import type { WatchedChange } from '@kimberlite/wire/client';
import type { LooseValues, OnLoose } from './loose-values.ts';

/** The members of a query that determine the columns of its result. */
export interface ResultShape {
  readonly select?: readonly string[] | undefined;
  readonly groupBy?: readonly (string | TimeGroup)[] | undefined;
  readonly aggregates?: object | undefined;
  readonly computed?: object | undefined;
  readonly with?: With | undefined;
}

/** The shape of the rows that a write returns. */
export const returnedShape = (returning: unknown): ResultShape => ({
  select: Array.isArray(returning) ? returning : undefined,
});

/** A table's columns at a position. */
export interface TableNow {
  readonly position: number;
  /** The type of each, with `?` if it is nullable. */
  readonly columns: ReadonlyMap<string, string>;
  /** The table's `replaced` column in `$tables`. Empty before protocol version 4. */
  readonly replaced: object;
}

export type ConvertRow = (row: Row) => Row;
export type ConvertChange = (change: WatchedChange) => Pick<WatchedChange, 'before' | 'after'>;

/** The types of the columns in an answer or a change. A decimal or a uuid may be given as text. */
export type StoredTypes = WatchedChange['types'];

/** The column types that a call expects, by table and column. It is the mutable form of the call's `types`. */
export type Expected = Record<string, Record<string, number>>;

/** Translates between the values of a typed table and those that the cluster stores. */
export interface RowMapping {
  /** Converts a command, a precondition, a query or a watch filter. Throws for a value that it must not send. */
  input<T extends object>(input: T): T;
  /**
   * The column types that a query expects or, without `query`, that reading a whole row expects. Undefined if the
   * cluster is too old to check them.
   */
  queryTypes(query?: object): Expected | undefined;
  /**
   * The column types that a write, a precondition or a watch filter expects. They are added to `into`, if it is given.
   */
  writeTypes(call: object, into?: Expected): Expected | undefined;
  /** Whether the row of a `get` that was sent without `types` needs no further check by the cluster. */
  isSettled(types: StoredTypes, select: readonly string[] | undefined): boolean;
  /**
   * Returns a function that converts the rows of one result. The function throws if a row does not fit the definition.
   * Without `onLoose`, it also throws for a loose value (see `loose-values.ts`).
   */
  output(shape?: ResultShape, onLoose?: OnLoose): ConvertRow;
  /** The conversion for the rows of a watch, whose changes up to `now` may be older than some columns. */
  changes(now: TableNow): ConvertChange;
  /** What an insert returns unless the caller chooses: the primary key, if the cluster can generate it. */
  readonly generatedKey: readonly string[] | undefined;
}

/** The mapping of a client's typed table. */
export interface ClientMapping extends RowMapping {
  readonly loose: LooseValues;
}

export const withExpected = <T extends object>(call: T, types: Expected | undefined): T =>
  types === undefined ? call : { types, ...call };

/** A query as it is sent. */
export const mappedQuery = <T extends object>(query: T, mapping: RowMapping | undefined): T =>
  mapping === undefined ? query : withExpected(mapping.input(query), mapping.queryTypes(query));
