import type { Aggregates, Row, TimeGroup, With } from '@kimberlite/kernel';

/** The members of a query that determine the columns of its result. */
export interface ResultShape {
  readonly select?: readonly string[] | undefined;
  readonly groupBy?: readonly (string | TimeGroup)[] | undefined;
  readonly aggregates?: Aggregates | undefined;
  readonly with?: With | undefined;
}

/** The shape of the rows that a write returns. */
export const returnedShape = (returning: unknown): ResultShape => ({
  select: Array.isArray(returning) ? returning : undefined,
});

/** A table's columns at a position. */
export interface TableNow {
  readonly position: number;
  readonly columns: ReadonlySet<string>;
}

export type ConvertRow = (row: Row) => Row;
export type ConvertChange = (row: Row, position: number) => Row;

/** Translates between the values of a typed table and those that the cluster stores. */
export interface RowMapping {
  /** Converts a command, a precondition, a query or a watch filter. Throws for a value that it must not send. */
  input<T extends object>(input: T): T;
  /** Returns the conversion for the rows of one result. That throws `ColumnNotFound` if they lack a defined column. */
  output(shape?: ResultShape): ConvertRow;
  /** The same for the rows of a watch, whose changes up to `now` may be older than some columns. */
  changes(now: TableNow | undefined): ConvertChange;
  /** What an insert returns unless the caller chooses: the primary key, if the cluster can generate it. */
  readonly generatedKey: readonly string[] | undefined;
}
