import type { Reference } from '@kimberlite/kernel';
import { type ColumnShape, schemaOf } from '@kimberlite/tooling';

type Row = Readonly<Record<string, unknown>>;

/** The references in a row of `$tables`, by name. A node of an earlier release lists none. */
export const referencesOf = (table: Row): Readonly<Record<string, Reference>> =>
  (table['references'] ?? {}) as Readonly<Record<string, Reference>>;

/** A reference, and whether a row can do without it. */
export interface Link extends Pick<Reference, 'columns' | 'table'> {
  readonly name: string;
  /** The name of a nullable column of the reference, if it has one. A row with null in that column needs no parent. */
  readonly nullable: string | undefined;
}

/** A table's primary key, references and defaults, from which the keys of a row and of its parents are computed. */
export interface TableLinks {
  readonly primaryKey: readonly string[];
  readonly links: readonly Link[];
  /** The values of the columns that a row omits. */
  readonly defaults: ReadonlyMap<string, unknown>;
}

/** Reads a row of `$tables`. */
export function linksOf(table: Row): TableLinks {
  const { columns, primaryKey } = schemaOf(table);
  const links = Object.entries(referencesOf(table)).map(([name, reference]) => ({
    name,
    columns: reference.columns,
    table: reference.table,
    nullable: columns.find((column) => column.nullable && reference.columns.includes(column.name))?.name,
  }));
  const defaults = new Map((table['columns'] as readonly ColumnShape[]).map((each) => [each.name, each.default]));
  return { primaryKey, links, defaults };
}
