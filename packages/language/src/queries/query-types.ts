import type { ColumnType, JsonValue, Row, Value } from '../values/value.ts';
import type { ExpectedTypes } from '../values/column-types.ts';
import type { Constant, LocalTime, Operation, RelatedCount } from './expression-types.ts';

// Each operator is declared in one of the next three interfaces, and has a record in operators.ts.

/** Operators for any column. `eq: null` and `ne: null` test for null. */
export interface Equality<V> {
  /** Equals this value. A bare value means the same. */
  readonly eq?: V;
  /** Differs from this value. */
  readonly ne?: V;
  /** Equals one of up to 10,000 values. */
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

/** Operators that search within text or bytes. */
export interface SubstringSearch<V> {
  /** Starts with this value. */
  readonly prefix?: V;
  /** Contains this value. A JSON list contains its items. */
  readonly contains?: V;
}

/** What one column must satisfy. Several operators in one object must all hold; a plain value means `eq`. */
export interface Condition extends Comparison<Value>, SubstringSearch<Value> {
  /** Makes the operators of {@link Equality} and {@link SubstringSearch} ignore case. */
  readonly ignoreCase?: boolean;
}

/** Tests the rows of a relation. `{}` matches any row. Needs protocol version 3. */
export interface RelationCondition {
  /** At least one related row matches. */
  readonly some?: Where;
  /** No related row matches. */
  readonly none?: Where;
}

/**
 * Maps column names, or paths into JSON columns such as `meta.tags[0]`, to conditions, all of which must hold. In a
 * query, a name can also be a path through references such as `customer.name`, or a relation with a
 * {@link RelationCondition}. `and` and `or` take lists of filters; `not` takes one. `{ born: null }` matches rows where
 * `born` is null; see {@link Nulls}.
 */
export type Where = { readonly [columnOrKeyword: string]: Condition | Value | readonly Where[] | Where };

/**
 * How conditions treat null. `'lowest'`: it is a value below all others, so `lt`, `lte`, `ne` and `not` can match it.
 * `'sql'`: comparing with it gives "unknown", which never matches; only `eq`, `ne` and `in` with null test for it.
 */
export type Nulls = 'lowest' | 'sql';

/**
 * A row count, or the sum, mean, minimum, maximum or count of a column's values. Nulls are ignored; without any value,
 * counts are 0 and other results are null. Sums and means are computed exactly and rounded once. They are null on
 * overflow.
 */
export type Aggregate =
  | 'count'
  | { readonly sum: string }
  | { readonly avg: string }
  | { readonly min: string }
  | { readonly max: string }
  | { readonly count: string }
  | { readonly countDistinct: string };

/** Maps result column names to aggregates. */
export type Aggregates = Readonly<Record<string, Aggregate>>;

/**
 * A value that is computed from a row. A string names a column, a path or another computed column. See
 * {@link Operands}.
 */
export type Expression<Conditions = Where, Time = never> =
  | string
  | Constant
  | Time
  | RelatedCount<string, Conditions>
  | Operation<string, RelatedCount<string, Conditions>, Time>;

/** Maps the names of computed columns to their expressions. Needs protocol version 4. */
export type Computed = Readonly<Record<string, Expression>>;

/** A query's {@link Aggregates}. An operation among them is computed from the other columns of each group. */
export type QueryAggregates<Time = never> = Readonly<Record<string, Aggregate | Operation<string, never, Time>>>;

/** `"name"` ascending, or with a direction. */
export type OrderBy = string | { readonly column: string; readonly direction?: 'asc' | 'desc' };

/** Groups a timestamp column by the start of its hour, day, month or year. Needs protocol version 3. */
export interface TimeGroup extends LocalTime {
  /** A timestamp column, or a path to one. */
  readonly column: string;
  /** The length of the periods. The result holds the time at which each begins. */
  readonly unit: 'hour' | 'day' | 'month' | 'year';
  /** The name in the result. @default the column's name */
  readonly as?: string;
}

/** Which rows of a relation to return with each row. */
export interface RelatedQuery {
  /** Returns the number of matching rows instead of a list. Only `where` may stand beside it. */
  readonly count?: true;
  /** Adds columns to the related rows. */
  readonly computed?: Computed;
  /** Conditions on the related rows. A referenced row that fails them shows as null. */
  readonly where?: Where;
  /** The columns to return. @default all columns */
  readonly select?: readonly string[];
  /** The order of a list. @default primary key order */
  readonly orderBy?: readonly OrderBy[];
  /** Maximum related rows for each row. Without it, all are returned. */
  readonly limit?: number;
  /** Related rows to skip for each row. @default 0 */
  readonly offset?: number;
  /** The relations of the related rows. */
  readonly with?: With;
}

/** Maps the names of relations to the rows that are wanted of them. `true` stands for `{}`. */
export type With = Readonly<Record<string, true | RelatedQuery>>;

/**
 * Records one relation that a query's `with` has followed, and the values that it looked up.
 * @internal
 */
export interface FollowedRelation {
  /** The level as a query of its table. */
  readonly query: Query;
  /** The values of the join columns that the query has looked up in this table, indexed by their encoded keys. */
  readonly links: ReadonlyMap<string, Row>;
}

/** Finds the rows that have the words of a text, ignoring case and accents. */
export interface TextSearch<Index extends string = string> {
  /** The name of a text index of the table. */
  readonly index: Index;
  /** Up to 4,096 characters, which have no special syntax. Without any word, no row matches. */
  readonly text: string;
  /** Whether the last word also matches the words that start with it. @default false */
  readonly prefix?: boolean;
  /**
   * With `'any'`, a row needs only one of the words, and rare words rank higher. Needs protocol version 5. @default
   * 'all'
   */
  readonly match?: 'all' | 'any';
}

/** A point in history: after a position, or after the last op at or before a time in microseconds since 1970. */
export type Moment = { readonly position: number } | { readonly timestamp: number };

/** A read of one table, or of `$tenants`, `$tables`, `$indexes`, `$projections`, `$sessions`, `$revocations`. */
export interface Query {
  /** The tenant to read. Use 0 for `$sessions` and `$revocations`, or for all tenants in `$tenants`. */
  readonly tenantId: number;
  readonly table: string;
  /** Rejects the query if a column has another type. Typed tables set it. Needs protocol version 4. */
  readonly types?: ExpectedTypes;
  readonly where?: Where;
  /** Without `orderBy`, the best matches come first. Needs protocol version 4. */
  readonly search?: TextSearch;
  /** How conditions treat null, also those of `having` and `with`. @default 'lowest' */
  readonly nulls?: Nulls;
  /**
   * Returns one row per distinct combination of these columns. Without it, `aggregates` covers all rows. A grouped
   * result has these columns and one per aggregate, and `select` and `orderBy` refer to those.
   */
  readonly groupBy?: readonly (string | TimeGroup)[];
  readonly aggregates?: QueryAggregates;
  /** Adds columns to each row, which the other members can name. Needs protocol version 4. */
  readonly computed?: Computed;
  /** Conditions on the columns of a grouped result. Needs protocol version 3. */
  readonly having?: Where;
  /**
   * Adds a member to each row for each of these relations: a row or null for a reference, and a list for its inverse.
   * Needs protocol version 3.
   */
  readonly with?: With;
  /** The columns to return, which may include `*` for all, `$version` and `$expiresAt`. @default all columns */
  readonly select?: readonly string[];
  /** The sort order. The primary key breaks ties. @default primary key order */
  readonly orderBy?: readonly OrderBy[];
  /** Maximum rows per page, from 1 to 10,000. @default 1000 */
  readonly limit?: number;
  /** Rows to skip before the first page. A `cursor` is already past them. Needs protocol version 4. @default 0 */
  readonly offset?: number;
  /** The cursor from an earlier page of the same query. The result continues after that page. */
  readonly cursor?: string;
  /** Whether to include the query plan in the result. @default false */
  readonly explain?: boolean;
  /** Reads the rows as of this point, with the current columns. It must be within the tenant's retained history. */
  readonly at?: Moment;
}

/** A row of `$sessions`. The session table belongs to the protocol, so the caller of `query` supplies it. */
export interface SessionInfo {
  /** The op that registered the session. Changes identify their client by it. */
  readonly session: number;
  /** A prefix of the client id, to distinguish sessions of one op. The full id would allow impersonation. */
  readonly client: string;
  /** The number of the last executed request, or 0. */
  readonly requestNumber: number;
  /** The last op in which the session was active. The longest-idle session is evicted first. */
  readonly lastOp: number;
  /** When its last request was executed, in microseconds since 1970, if that outcome is still kept. */
  readonly lastAt: number | null;
  /** The number of outcomes kept for retries. `outcomeBytes` is their size. */
  readonly outcomes: number;
  readonly outcomeBytes: number;
}

/** How a query was answered. */
export interface Plan {
  readonly access: 'primary-key' | 'index' | 'scan';
  /** Name of the index, where one was used. */
  readonly index?: string;
  /** All indexes used, if the branches of an `or` were searched separately. */
  readonly indexes?: readonly string[];
  /** True when rows had to be sorted after they were found. */
  readonly sorted: boolean;
  /** The number of rows examined. */
  readonly examined: number;
  /** The tables that the query reads through relations, if any. */
  readonly related?: readonly string[];
}

export interface QueryAnswer {
  readonly rows: readonly Row[];
  /** Present when there may be more rows. */
  readonly cursor?: string;
  /** Position of the state that answered. */
  readonly position: number;
  /** Timestamp, in microseconds, of the last command in that state. */
  readonly timestamp: number;
  readonly plan?: Plan;
}

export type { JsonValue };

/** The input form of a query, in which `at` may also be a position or an ISO 8601 string. */
export type QueryInput = Omit<Query, 'at'> & { readonly at?: MomentInput };
export type MomentInput = Moment | number | string;

/** The types in the rows of an answer. */
export interface AnswerTypes {
  /** By column. */
  readonly types: Readonly<Record<string, ColumnType>>;
  /** The column types of the related rows. Undefined if the query has no `with`. */
  readonly related?: RelatedTypes | undefined;
}

/** The types in the related rows of an answer, by relation. */
export type RelatedTypes = ReadonlyMap<string, AnswerTypes>;
