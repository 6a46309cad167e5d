import type { NamesOfType, None, Nullable, TypeName } from './columns.ts';
import type { TableDefinition } from './define-table.ts';

// The paths through the references of a table from `defineSchema`. Any other definition has none.

/**
 * The most references that a typed path follows. The compiler lists every path, and their number grows exponentially
 * with this.
 */
type StepsMax = 3;
type Fewer = { 3: 2; 2: 1; 1: 0 };

type RelationsOf<D> = D extends { readonly relations: () => infer Relations } ? Relations : None;
type RelationOf<D, N> = RelationsOf<D>[N & keyof RelationsOf<D>];
type ColumnsOf<D> = D extends { readonly columns: infer C } ? C : never;
type Target<D, N> = RelationOf<D, N> extends { readonly table: infer T extends TableDefinition } ? T : never;

export type RelationNames<D> = keyof RelationsOf<D> & string;

/** `'one'`, `'optional'` or `'many'`. */
export type KindOf<D, N> = RelationOf<D, N> extends { readonly kind: infer Kind } ? Kind : never;

/** The references that a path can follow. */
type Steps<D> = { [N in RelationNames<D>]: KindOf<D, N> extends 'many' ? never : N }[RelationNames<D>];

// Each of these types is a conditional one, so that the compiler computes it once for a table.

/** The paths that end at a column of one of these types. */
export type Paths<D, T extends TypeName, Left = StepsMax> = Left extends keyof Fewer
  ? Prefixed<D, Steps<D>, T, Fewer[Left]>
  : never;

type Prefixed<D, N, T extends TypeName, Left> = N extends string
  ? `${N}.${ColumnsAndPaths<Target<D, N>, T, Left>}`
  : never;

type ColumnsAndPaths<D, T extends TypeName, Left> = D extends unknown
  ? (NamesOfType<ColumnsOf<D>, T> & string) | Paths<D, T, Left>
  : never;

/** The relations of a table, and the paths that end at a relation. */
export type RelationPaths<D, Left = Fewer[StepsMax]> = Left extends keyof Fewer
  ? RelationNames<D> | PrefixedRelations<D, Steps<D>, Fewer[Left]>
  : RelationNames<D>;

type PrefixedRelations<D, N, Left> = N extends string ? `${N}.${RelationPaths<Target<D, N>, Left>}` : never;

/** The table that a relation, or a path to one, leads to. */
export type TableAt<D, P> = P extends `${infer N}.${infer Rest}` ? TableAt<Target<D, N>, Rest> : Target<D, P>;

/** The definition of a column, or of the one at the end of a path. It is nullable if a reference on the way is. */
export type ColumnAt<D, P> = P extends keyof ColumnsOf<D>
  ? ColumnsOf<D>[P]
  : P extends `${infer N}.${infer Rest}`
    ? KindOf<D, N> extends 'one'
      ? ColumnAt<Target<D, N>, Rest>
      : Nullable<ColumnAt<Target<D, N>, Rest>>
    : never;
