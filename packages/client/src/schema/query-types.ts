import type { JsonValue, Nulls } from '@kimberlite/kernel';
import type { NamesOfType, NullOf, OrderedNames, TableDefinition, TypeOf } from './define-table.ts';
import type { Flat, Names, Read, RowOf, Selectable, Written } from './row-types.ts';

// The conditions, orders and aggregates that follow from a definition.

/** Operators for any column. `eq: null` and `ne: null` test for null. */
export interface Equality<V> {
  /** Equals this value. A bare value means the same. */
  readonly eq?: V;
  /** Differs from this value. */
  readonly ne?: V;
  /** Equals one of up to 256 values. */
  readonly in?: readonly V[];
}

/** Operators for a column whose values have an order. */
export interface Comparison<V, Null = never> extends Equality<V | Null> {
  /** Less than. */
  readonly lt?: V;
  /** Less than or equal. */
  readonly lte?: V;
  /** Greater than. */
  readonly gt?: V;
  /** Greater than or equal. */
  readonly gte?: V;
}

/** Operators for a text column. */
export interface TextComparison<V = string, Null = never> extends Comparison<V, Null> {
  /** Starts with this text. */
  readonly prefix?: string;
  /** Contains this text. */
  readonly contains?: string;
  /** Makes `eq`, `ne`, `in`, `prefix` and `contains` ignore case. */
  readonly ignoreCase?: boolean;
}

/** Operators for a bytes column. */
export interface BytesComparison<Null = never> extends Comparison<Uint8Array, Null> {
  /** Starts with these bytes. */
  readonly prefix?: Uint8Array;
  /** Contains these bytes. */
  readonly contains?: Uint8Array;
}

/** Operators for a json column. */
export interface JsonComparison extends Equality<JsonValue> {
  /** Is a list that has this item. */
  readonly contains?: JsonValue;
}

/** Operators for a path into a json column. */
export interface PathComparison extends JsonComparison, Omit<TextComparison<Scalar>, keyof JsonComparison> {}

type Scalar = string | number | boolean;

/** A bare object is read as operators, so a json column is compared with an object through `eq`. */
type ConditionOf<Column> =
  | NullOf<Column>
  | (TypeOf<Column> extends 'json'
      ? Scalar | readonly JsonValue[] | JsonComparison
      :
          | Written<Column>
          | (TypeOf<Column> extends 'text'
              ? TextComparison<string, NullOf<Column>>
              : TypeOf<Column> extends 'bytes'
                ? BytesComparison<NullOf<Column>>
                : Comparison<Written<Column>, NullOf<Column>>));

type JsonPath<D extends TableDefinition> = `${NamesOfType<D['columns'], 'json'> & string}${'.' | '['}${string}`;

/**
 * Conditions on a typed table, all of which must hold. Each column takes a bare value or the operators of its type:
 * {@link Comparison}, {@link TextComparison}, {@link BytesComparison} or {@link JsonComparison}. Combine conditions with
 * `and`, `or` and `not`. A path such as `'meta.tags[0]'` reads inside a json column.
 */
export type WhereOf<D extends TableDefinition> = {
  readonly [N in Names<D> | JsonPath<D> | 'and' | 'or' | 'not']?: N extends Names<D>
    ? ConditionOf<D['columns'][N]>
    : N extends 'and' | 'or'
      ? readonly WhereOf<D>[]
      : N extends 'not'
        ? WhereOf<D>
        : Scalar | null | readonly JsonValue[] | PathComparison;
};

/** A column in ascending order, or with a direction. */
export type Ordering<Name> = Name | { readonly column: Name; readonly direction?: 'asc' | 'desc' };

type Numeric<D extends TableDefinition> = NamesOfType<D['columns'], 'int' | 'float'>;
export type Sortable<D extends TableDefinition> = OrderedNames<D['columns']>;

/** Maps result column names to aggregates of a typed table. */
export type AggregatesOf<D extends TableDefinition> = Readonly<
  Record<
    string,
    | 'count'
    | { readonly count: Names<D> }
    | { readonly countDistinct: Names<D> }
    | { readonly sum: Numeric<D> }
    | { readonly avg: Numeric<D> }
    | { readonly min: Sortable<D> }
    | { readonly max: Sortable<D> }
  >
>;

/** Every aggregate but a count is null if it has no value to work on. */
type AggregateValue<D extends TableDefinition, A, Int> = A extends { readonly avg: string }
  ? number | null
  : A extends { readonly sum: infer N } | { readonly min: infer N } | { readonly max: infer N }
    ? Read<D['columns'][N & Names<D>], Int> | null
    : Int;

/** A row of a query's result before `select`: a group if the query has `groupBy` or `aggregates`. */
export type ResultOf<D extends TableDefinition, G, A, Int> = [G | keyof A] extends [never]
  ? RowOf<D, Int>
  : Flat<
      { [N in G & Names<D>]: Read<D['columns'][N], Int> } & { -readonly [N in keyof A]: AggregateValue<D, A[N], Int> }
    >;

/** What `orderBy` may name. */
export type OrderNames<D extends TableDefinition, G, A> = [G | keyof A] extends [never]
  ? Sortable<D>
  : G | (keyof A & string);

/** What `select` may name besides `*`. */
export type SelectNames<D extends TableDefinition, G, A> = [G | keyof A] extends [never]
  ? Selectable<D>
  : G | (keyof A & string);

/** The part of a typed query that `query`, `scan` and `live` share. */
export interface TypedQuery<D extends TableDefinition, G = never, A = never, S = never, O = never> {
  /** Conditions that must all hold. */
  readonly where?: WhereOf<D>;
  /** Returns one row for each combination of these columns' values. */
  readonly groupBy?: readonly G[];
  /** Values to compute for each group, by result column; see {@link AggregatesOf}. */
  readonly aggregates?: A;
  /**
   * The columns to return. May include `*`, `$version` and `$expiresAt`.
   * @default all columns of the table
   */
  readonly select?: readonly S[];
  /** The sort order. The primary key breaks ties. */
  readonly orderBy?: readonly Ordering<O>[];
  /**
   * The maximum number of rows: up to 10,000 for `query` and `live`, and any number for `scan`.
   * @default 1000, but unlimited for `scan`
   */
  readonly limit?: number;
  /**
   * How conditions treat null.
   * @default 'sql'
   */
  readonly nulls?: Nulls;
}
