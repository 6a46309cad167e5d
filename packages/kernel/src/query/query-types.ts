import type { JsonValue, Row, Value } from '../values/value.ts';

/** What one column must satisfy. Several operators in one object must all hold; a plain value means `eq`. */
export interface Condition {
  readonly eq?: Value;
  readonly ne?: Value;
  readonly lt?: Value;
  readonly lte?: Value;
  readonly gt?: Value;
  readonly gte?: Value;
  readonly in?: readonly Value[];
  /** Text and bytes only. */
  readonly prefix?: Value;
}

/**
 * Column name to condition, all of which must hold; `and`, `or` (lists) and `not` (one) combine further ones.
 * Null is a value like any other, the lowest: `{ born: null }` finds rows without one.
 */
export type Where = { readonly [columnOrKeyword: string]: Condition | Value | readonly Where[] | Where };

/**
 * One value made of many rows: how many there are, or the sum, mean, least or greatest value of a column. Nulls are left
 * out; of nothing but nulls it is null. Sums and means are exact, rounded once; one that its type cannot hold is null.
 */
export type Aggregate =
  | 'count'
  | { readonly sum: string }
  | { readonly avg: string }
  | { readonly min: string }
  | { readonly max: string };

/** Column of the result to what is in it. */
export type Aggregates = Readonly<Record<string, Aggregate>>;

/** `"name"` ascending, or with a direction. */
export type OrderBy = string | { readonly column: string; readonly direction?: 'asc' | 'desc' };

/** A moment of the past: behind a command, or behind the last op at or before a time in microseconds since 1970. */
export type Moment = { readonly position: number } | { readonly timestamp: number };

/** A read of one table, or of `$tenants`, `$tables`, `$indexes`, `$projections`, `$sessions`. */
export interface Query {
  /** 0 only for `$tenants`, and always for `$sessions`. */
  readonly tenantId: number;
  readonly table: string;
  readonly where?: Where;
  /**
   * One row for each combination of values that these columns have, and of all rows together without it. With this or
   * `aggregates` the answer is a table of groups, with these columns and one an aggregate: `select` and `orderBy` name those.
   */
  readonly groupBy?: readonly string[];
  readonly aggregates?: Aggregates;
  /** Columns to return, and `$version` and `$expiresAt` if they are named; left out: all columns. */
  readonly select?: readonly string[];
  /** Ties are broken by the primary key. Default: by primary key. */
  readonly orderBy?: readonly OrderBy[];
  /** 1 to 10,000; default 1000. */
  readonly limit?: number;
  /** From an earlier answer to the same query; goes on after its last row. */
  readonly cursor?: string;
  /** True: the answer says how it was found. */
  readonly explain?: boolean;
  /**
   * The rows as they were then, as far back as the tenant's change log is kept, in the columns of today.
   */
  readonly at?: Moment;
}

/**
 * What `$sessions` shows of a client's session. The table of sessions is not the kernel's but the protocol's: who answers a
 * query brings it along.
 */
export interface SessionInfo {
  /** The op that registered it; changes name their client by it. */
  readonly session: number;
  /** The beginning of the client's id, to tell apart those that one op registered. All of it would let others speak for it. */
  readonly client: string;
  /** Of the last one that was executed; 0: none yet. */
  readonly requestNumber: number;
  /** The op that it did something in last: who has been quiet the longest makes room for others. */
  readonly lastOp: number;
  /** When its last request was executed, in microseconds since 1970, if that outcome is still kept. */
  readonly lastAt: number | null;
  /** Outcomes that are kept in case it asks again, and their bytes. */
  readonly outcomes: number;
  readonly outcomeBytes: number;
}

/** How a query was answered. */
export interface Plan {
  readonly access: 'primary-key' | 'index' | 'scan';
  /** Name of the index, where one was used. */
  readonly index?: string;
  /** True when rows had to be sorted after they were found. */
  readonly sorted: boolean;
  /** Rows looked at. */
  readonly examined: number;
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

/** A query as a person writes it: `at` also as a position alone, or as ISO 8601 text. */
export type QueryInput = Omit<Query, 'at'> & { readonly at?: MomentInput };
export type MomentInput = Moment | number | string;
