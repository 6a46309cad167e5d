import type { Lenient } from '@kimberlite/base';
import type { Constant, Nulls, Operation, RelatedCount, TextSearch, TimeGroup } from '@kimberlite/language';
import type { WhereInput } from '../calls/typed-rows.ts';
import type {
  Checked,
  Flat,
  NamesOfType,
  None,
  Nullable,
  Ordered,
  OrderedNames,
  Read,
  TypeName,
  TypeOf,
} from './columns.ts';
import type { ConditionOf, ConditionsOn, JsonPath, JsonPathCondition } from './conditions.ts';
import type { TableDefinition, TextIndexOf } from './define-table.ts';
import type { ColumnAt, KindOf, Paths, RelationNames, RelationPaths, TableAt } from './path-types.ts';
import type { Names, Picked, RowOf, Selectable } from './row-types.ts';
import type { ComputedColumns, Computing, CountedNames } from './computed-types.ts';

// The queries that follow from a definition, and their results.

/** Tests the rows of a relation. `{}` matches any row. */
export interface RelationTest<D extends TableDefinition> {
  /** At least one related row matches. */
  readonly some?: WhereOf<D>;
  /** No related row matches. */
  readonly none?: WhereOf<D>;
}

type OwnNames<D extends TableDefinition> =
  Names<D> | JsonPath<NamesOfType<D['columns'], 'json'>> | 'and' | 'or' | 'not';

/**
 * Paths into the json columns of related tables. They follow only one reference, because the compiler compares each
 * such pattern with every other path, which is slow.
 */
type RelatedJsonPath<D> = JsonPath<Paths<D, 'json', 1>>;

type PathCondition<D, N> =
  N extends RelationPaths<D>
    ? RelationTest<TableAt<D, N>>
    : N extends Paths<D, TypeName>
      ? ConditionOf<ColumnAt<D, N>>
      : JsonPathCondition;

/**
 * Conditions on a typed table, all of which must hold. Each column takes a bare value or the operators of its type:
 * {@link Comparison}, {@link TextComparison}, {@link BytesComparison} or {@link JsonComparison}. Combine conditions
 * with `and`, `or` and `not`. A path such as `'meta.tags[0]'` reads inside a json column. For a table from
 * `defineSchema`, a path such as `'customer.name'` follows references, and a relation takes a {@link RelationTest}.
 */
export type WhereOf<D extends TableDefinition> = {
  readonly [N in OwnNames<D> | Paths<D, TypeName> | RelatedJsonPath<D> | RelationPaths<D>]?: N extends Names<D>
    ? ConditionOf<D['columns'][N]>
    : N extends 'and' | 'or'
      ? readonly WhereOf<D>[]
      : N extends 'not'
        ? WhereOf<D>
        : PathCondition<D, N>;
};

/** A {@link WhereOf} on the row's own columns, for guards and watches. */
// This repeats the structure of `WhereOf`, so that a `WhereOf<D>` is assignable to a `GuardOf<D>` even if `D` is a type
// parameter.
export type GuardOf<D extends TableDefinition> = {
  readonly [N in OwnNames<D>]?: N extends Names<D>
    ? ConditionOf<D['columns'][N]>
    : N extends 'and' | 'or'
      ? readonly GuardOf<D>[]
      : N extends 'not'
        ? GuardOf<D>
        : PathCondition<D, N>;
};

type CountOf<D, N = RelationPaths<D>> = N extends string ? RelatedCount<N, WhereOf<TableAt<D, N>>> : never;
type Operand<D extends TableDefinition> =
  Exclude<OwnNames<D>, 'and' | 'or' | 'not'> | Paths<D, TypeName> | RelatedJsonPath<D>;

/**
 * A value that is computed from a row of a typed table. A string names a column or a path. {@link Operands} lists the
 * operators.
 * @typeParam Other The names of other computed columns.
 */
export type ExpressionOf<D extends TableDefinition, Other = never> =
  Operand<D> | Other | Constant | Date | CountOf<D> | Operation<Operand<D> | Other, CountOf<D>, Date>;

/**
 * The `where` of a query with the computed columns `C` and the `with` `W`. A relation that `W` counts takes either a
 * condition on the count, or `some` or `none`.
 */
type WhereWith<D extends TableDefinition, C, W> = WhereOf<Computing<D, C, W>> | WhereOf<Computing<D, C>>;

/** Checks the computed columns `C`, beside the `with` `W`. */
export type ComputedOf<D extends TableDefinition, C, W = None> = {
  readonly [N in keyof C]: N extends (string extends Names<D> ? never : Names<D>)
    ? 'the table has a column with this name'
    : ExpressionOf<D, Exclude<keyof C, N> | CountedNames<W>>;
};

/** A column in ascending order, or with a direction. */
export type Ordering<Name> = Name | { readonly column: Name; readonly direction?: 'asc' | 'desc' };

/** The columns and paths that have one of these types. */
type OfType<D extends TableDefinition, T extends TypeName> = NamesOfType<D['columns'], T> | Paths<D, T>;
type Numeric<D extends TableDefinition> = OfType<D, 'int' | 'float' | 'decimal'>;
export type Sortable<D extends TableDefinition> = OrderedNames<D['columns']> | Paths<D, Ordered>;

/** Groups a timestamp by the start of its hour, day, month or year. */
export interface TimeGroupOf<Name> extends Omit<TimeGroup, 'column'> {
  /** A timestamp column, or a path to one. */
  readonly column: Name;
}

/** What `groupBy` may list. */
export type Grouping<D extends TableDefinition> =
  Sortable<D> | TimeGroupOf<string extends Names<D> ? string : OfType<D, 'timestamp'>>;

/** Maps result column names to aggregates of a typed table. */
export type AggregatesOf<D extends TableDefinition> = Readonly<
  Record<
    string,
    | 'count'
    | { readonly count: Names<D> | Paths<D, TypeName> }
    | { readonly countDistinct: Names<D> | Paths<D, TypeName> }
    | { readonly sum: Numeric<D> }
    | { readonly avg: Numeric<D> }
    | { readonly min: Sortable<D> }
    | { readonly max: Sortable<D> }
    | Operation<string, never, Date>
  >
>;

/** Every aggregate but a count is null if it has no value to work on. */
type AggregateColumn<D, A> = A extends { readonly avg: infer N }
  ? TypeOf<ColumnAt<D, N>> extends 'decimal'
    ? 'decimal?'
    : 'float?'
  : A extends { readonly sum: infer N } | { readonly min: infer N } | { readonly max: infer N }
    ? Nullable<ColumnAt<D, N>>
    : 'int';

type GroupedColumn<G> = G extends { readonly column: infer Name } ? Name : G;
type GroupName<G> = (G extends { readonly as: infer Name } ? Name : GroupedColumn<G>) & string;

type Folding = 'count' | Partial<Record<'count' | 'countDistinct' | 'sum' | 'avg' | 'min' | 'max', unknown>>;
type OperationNames<A> = { [N in keyof A]: A[N] extends Folding ? never : N }[keyof A];

type FoldedColumns<D, G, A> = { [Each in G as GroupName<Each>]: ColumnAt<D, GroupedColumn<Each>> } & {
  -readonly [N in keyof A]: AggregateColumn<D, A[N]>;
};
type WithOperations<Folded, C> = Folded & { -readonly [N in keyof C]: ComputedColumns<{ columns: Folded }, C>[N] };

/** The definitions of a grouped result's columns. */
type GroupColumns<D, G, A> = [OperationNames<A>] extends [never]
  ? FoldedColumns<D, G, A>
  : WithOperations<FoldedColumns<D, G, Omit<A, OperationNames<A>>>, Pick<A, OperationNames<A>>>;

/**
 * The `having` of a query that groups by `G` and has the aggregates `A`. The test `A extends unknown` keeps the
 * compiler from expanding every possible aggregate while it infers `A`.
 */
type HavingOf<D, G, A> = A extends unknown
  ? string extends keyof A
    ? WhereInput
    : [G | keyof A] extends [never]
      ? never
      : ConditionsOn<GroupColumns<D, G, A>>
  : never;

type Values<C, Int> = Flat<{ [N in keyof C]: Read<C[N], Int> }>;

/** What `orderBy` may name. */
export type OrderNames<D extends TableDefinition, G, A> = [G | keyof A] extends [never]
  ? Sortable<D>
  : GroupName<G> | (keyof A & string);

/** What `select` may name besides `*`. */
export type SelectNames<D extends TableDefinition, G = never, A = None> = [G | keyof A] extends [never]
  ? Selectable<D> | Paths<D, TypeName>
  : GroupName<G> | (keyof A & string);

// In `SelectIn` and `OrderIn`, the union's second member already includes the first. The first is there because the
// compiler can resolve it even while `W` is a type parameter.

/** What `select` may name in a query with the computed columns `C` and the `with` `W`. */
export type SelectIn<D extends TableDefinition, C, W, G, A> =
  SelectNames<Computing<D, C>, G, A> | SelectNames<Computing<D, C, W>, G, A> | '*';

/** What `orderBy` may name in a query with the computed columns `C` and the `with` `W`. */
export type OrderIn<D extends TableDefinition, C, W, G, A> =
  OrderNames<Computing<D, C>, G, A> | OrderNames<Computing<D, C, W>, G, A>;

type ComputedIn<Q> = 'computed' extends keyof Q ? NonNullable<Q['computed']> : None;

/** The table of the level `Q` of a `with`, with that level's computed columns. */
type LevelOf<D extends TableDefinition, Q> = Computing<D, ComputedIn<Q>, NestedOf<Q>>;

/** What to return of the row that a reference leads to. */
export interface RelatedRowQuery<D extends TableDefinition, Q = None> {
  /** Adds columns to the related rows. */
  readonly computed?: ComputedOf<D, ComputedIn<Q>, NestedOf<Q>>;
  /** Conditions on the related rows. They do not filter the rows that these are added to. */
  readonly where?: WhereWith<D, ComputedIn<Q>, NestedOf<Q>>;
  /**
   * The columns to return.
   * @default all columns of the table
   */
  readonly select?: readonly (SelectNames<LevelOf<D, Q>> | '*')[];
  /** Adds related rows to these in turn. */
  readonly with?: CheckedWith<D, NestedOf<Q>>;
}

/** What to return of the rows that refer to a row. */
export interface RelatedRowsQuery<D extends TableDefinition, Q = None> extends RelatedRowQuery<D, Q> {
  /** Returns the number of matching rows instead of a list. Only `where` may stand beside it. */
  readonly count?: true;
  /** The number of related rows to skip for each row. */
  readonly offset?: number;
  /** The sort order. The primary key breaks ties. */
  readonly orderBy?: readonly Ordering<Sortable<LevelOf<D, Q>>>[];
  /**
   * The maximum number of related rows for each row.
   * @default all of them
   */
  readonly limit?: number;
}

type Member<W, N> = N extends keyof W ? W[N] : None;

/** Maps the relations of a table from `defineSchema` to `true`, or to what is wanted of their rows. */
export type WithOf<D extends TableDefinition, W = None> = [RelationNames<D>] extends [never]
  ? 'this table has no relations; declare references, and use the tables that defineSchema returns'
  : {
      readonly [N in RelationNames<D>]?:
        | true
        | (KindOf<D, N> extends 'many'
            ? RelatedRowsQuery<TableAt<D, N>, Member<W, N>>
            : RelatedRowQuery<TableAt<D, N>, Member<W, N>>);
    };

/** The {@link WithOf} for `W`. If that is a type parameter, its computed columns are not checked. */
type CheckedWith<D extends TableDefinition, W> = Lenient<W, WithOf<D, W>, WithOf<D>>;

/** The columns and paths that `S` names. */
export type Selected<D extends TableDefinition, S, Int> = [Extract<S, `${string}.${string}`>] extends [never]
  ? Picked<RowOf<D, Int>, S>
  : Flat<Picked<RowOf<D, Int>, S> & { [P in Extract<S, `${string}.${string}`>]: Read<ColumnAt<D, P>, Int> }>;

type SelectOf<Q> = 'select' extends keyof Q ? (NonNullable<Q['select']> extends readonly (infer S)[] ? S : never) : '*';
type NestedOf<Q> = 'with' extends keyof Q ? NonNullable<Q['with']> : None;

/**
 * The value that `with` adds for one relation: a count, a list or one row. That row can be null if a column of the
 * reference is nullable, or if the relation has a `where`.
 */
type Related<D extends TableDefinition, Kind, Q, Int> = Q extends undefined
  ? undefined
  : Q extends { readonly count: true }
    ? Int
    : Kind extends 'many'
      ? readonly Extended<LevelOf<D, Q>, SelectOf<Q>, NestedOf<Q>, Int>[]
      :
          | Extended<LevelOf<D, Q>, SelectOf<Q>, NestedOf<Q>, Int>
          | (Kind extends 'optional' ? null : 'where' extends keyof Q ? null : never);

/** The selected columns, and a member for each relation of `W`. */
type Extended<D extends TableDefinition, S, W, Int> = [keyof W] extends [never]
  ? Selected<D, S, Int>
  : Flat<
      Omit<Selected<D, S, Int>, keyof W> & { -readonly [N in keyof W]: Related<TableAt<D, N>, KindOf<D, N>, W[N], Int> }
    >;

/** A row of a query's result: a group if the query has `groupBy` or `aggregates`. */
export type ResultOf<D extends TableDefinition, G, A, S, W, Int> = [G | keyof A] extends [never]
  ? Extended<D, S, W, Int>
  : Picked<Values<GroupColumns<D, G, A>, Int>, S>;

/** The part of a typed query that `query`, `scan` and `live` share. */
export interface TypedQuery<D extends TableDefinition, G = never, A = never, S = never, O = never, W = None, C = None> {
  /**
   * Adds columns to each row, which the other members can name; see {@link ExpressionOf}.
   * @example { total: { multiply: ['quantity', 'product.price'] } }
   */
  readonly computed?: Checked<C, NoInfer<ComputedOf<D, C, W>>>;
  /** Conditions that must all hold. */
  readonly where?: NoInfer<WhereWith<D, C, W>>;
  /**
   * Finds rows by the words in a text index. Without `orderBy`, the best matches come first.
   * @example { index: 'words', text: 'green tea' }
   */
  readonly search?: TextSearch<TextIndexOf<D>> | undefined;
  /** Returns one row for each combination of these columns' values, or of their hours, days, months or years. */
  readonly groupBy?: Checked<G, NoInfer<readonly Grouping<Computing<D, C>>[]>, readonly G[]>;
  /** Values to compute for each group, by result column; see {@link AggregatesOf}. */
  readonly aggregates?: A;
  /** Conditions on the groups. They name the result's columns. */
  readonly having?: NoInfer<HavingOf<Computing<D, C>, G, A>>;
  /** Adds related rows to each row; see {@link WithOf}. A grouped query cannot have it. */
  readonly with?: Checked<W, NoInfer<[G | keyof A] extends [never] ? CheckedWith<D, W> : never>>;
  /**
   * The columns to return. May include `*`, `$version`, `$expiresAt` and paths through references.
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
   * The number of rows to skip before the first page. A `cursor` is already past them.
   * @default 0
   */
  readonly offset?: number;
  /**
   * How conditions treat null.
   * @default 'sql'
   */
  readonly nulls?: Nulls;
}
