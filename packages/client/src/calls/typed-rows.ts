import type { Condition, Expression, RelatedQuery, Row, Value } from '@kimberlite/language';

// The row types of `tenant.table<Patient>('patients')`. The cluster validates writes, but nothing checks that the table
// has the columns that the type names. Without a type, a row maps column names to values.

type Plain<T> = { [K in keyof T]: T[K] };
type Nullable<R> = { [K in keyof R]: null extends R[K] ? K : never }[keyof R];

/** True for `Row`, whose columns are not known. */
type IsOpen<R> = string extends keyof R ? true : false;

/** A row to insert: `R` with its nullable columns optional. */
export type RowInput<R> = R extends unknown
  ? IsOpen<R> extends true
    ? Row
    : Plain<Omit<R, Nullable<R>> & { [K in Nullable<R>]?: R[K] }>
  : never;

/** A subset of the columns of `R`, used for keys and updates. */
export type Columns<R> = R extends unknown ? (IsOpen<R> extends true ? Row : Partial<R>) : never;

/** A row of an untyped table that may hold Dates; `never` if the columns of `R` are known. */
export type Dated<R> = IsOpen<R> extends true ? Readonly<Record<string, Value | Date>> : never;

/** A key or some values, as a table accepts them. */
export type Fields<R> = Columns<R> | Dated<R>;

type DatedCondition = {
  readonly [Operator in keyof Condition]: Condition[Operator] | Date | readonly (Value | Date)[];
};

/** A {@link Where} that may hold Dates. */
export type WhereInput = {
  readonly [columnOrKeyword: string]: DatedCondition | Value | Date | readonly WhereInput[] | WhereInput;
};

/** Maps the names of computed columns to expressions, which may hold Dates. */
export type ComputedInput = Readonly<Record<string, Expression<WhereInput, Date>>>;

/** A {@link RelatedQuery} that may hold Dates. */
export interface RelatedQueryInput extends Omit<RelatedQuery, 'where' | 'with' | 'computed'> {
  /** Adds columns to the related rows. */
  readonly computed?: ComputedInput;
  /** Conditions on the related rows. They do not filter the rows that these are added to. */
  readonly where?: WhereInput;
  /** Adds related rows to these in turn. */
  readonly with?: WithInput;
}

/** Maps the names of relations to `true`, or to what is wanted of their rows. */
export type WithInput = Readonly<Record<string, true | RelatedQueryInput>>;

type Selected<R, Name> = {
  [K in (Name extends '*' ? keyof R : Name) & string]: K extends '$version'
    ? number
    : K extends '$expiresAt'
      ? number | null
      : K extends keyof R
        ? R[K]
        : Value;
};

/** The row that `returning` asks for; `never` without it. */
export type Returned<R, Names> = 0 extends 1 & Names
  ? never
  : Names extends readonly string[]
    ? Found<R, { readonly select: Names }>
    : R;

/** Keeps an untyped argument, such as parsed JSON, from selecting an overload that needs to know its type. */
export type Known<T> = T & (0 extends 1 & T ? never : unknown);

/** An object without options. @internal */
export type Default = Readonly<Record<never, never>>;

/** Rejects members that `Known` lacks, which inference alone would accept. @internal */
export type Only<Given, Known> = Readonly<Record<Exclude<keyof Given, keyof Known>, never>>;

/** The members of a query that determine the result's columns. */
type Choosing<Query> = {
  [K in keyof Query & ('select' | 'groupBy' | 'aggregates')]: Query[K] extends undefined ? never : K;
}[keyof Query & ('select' | 'groupBy' | 'aggregates')];

/**
 * The row type that a query returns: `R`, narrowed by `select` and extended by `with`. It is an untyped `Row` for
 * aggregates, or if the columns are not known at compile time.
 */
export type Found<R, Query> = [Query] extends [{ readonly with: infer Wanted }]
  ? OwnColumns<R, Query> & {
      readonly [Name in keyof Wanted]: Wanted[Name] extends { readonly count: true }
        ? number
        : Row | readonly Row[] | null;
    }
  : OwnColumns<R, Query>;

type OwnColumns<R, Query> =
  IsOpen<R> extends true
    ? Row
    : [Choosing<Query>] extends [never]
      ? [Query] extends [{ readonly computed: infer Added }]
        ? R & { readonly [Name in keyof Added]: Value }
        : R
      : [Choosing<Query>, Query] extends ['select', { readonly select: readonly (infer Name)[] }]
        ? Selected<R, Name>
        : Row;
