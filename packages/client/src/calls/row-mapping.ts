import type { Aggregates, Row } from '@kimberlite/kernel';

/** Translates between the values of a typed table and those that the cluster stores. */
export interface RowMapping {
  /** Converts a command, a precondition, a query or a watch filter. Throws for a value that it must not send. */
  input<T extends object>(input: T): T;
  /** Returns the conversion for the rows of a result, which may have these aggregates. */
  output(aggregates?: Aggregates): (row: Row) => Row;
  /** What an insert returns unless the caller chooses: the primary key, if the cluster can generate it. */
  readonly generatedKey: readonly string[] | undefined;
}
