import type { Flat, Listed, NamesOfType, NullOf, Ordered, Read, TypeName, Written } from './columns.ts';
import type { TableDefinition } from './define-table.ts';

// The row types that follow from a definition. `Int` is how the client returns ints: number, or bigint.

export type Names<D extends TableDefinition> = keyof D['columns'] & string;
export type KeyNames<D extends TableDefinition> = D['primaryKey'][number] & Names<D>;

/** The columns that an insert may omit. */
type OptionalNames<D extends TableDefinition> = {
  [N in Names<D>]: D['columns'][N] extends { readonly default: unknown } | { readonly generated: string }
    ? N
    : null extends NullOf<D['columns'][N]>
      ? N
      : never;
}[Names<D>];

type Optional<Column> = Listed<Written<Column> | NullOf<Column> | undefined>;

/**
 * A row as it is read.
 * @typeParam Int Pass `bigint` for a client with `ints: 'bigint'`.
 * @example
 * type Patient = RowOf<typeof patients>;
 */
export type RowOf<D extends TableDefinition, Int = number> = Flat<{ [N in Names<D>]: Read<D['columns'][N], Int> }>;

/** A row to insert. Nullable and generated columns, and those with a default, may be omitted or `undefined`. */
export type InsertOf<D extends TableDefinition> = Flat<
  { [N in Exclude<Names<D>, OptionalNames<D>>]: Written<D['columns'][N]> } & {
    [N in OptionalNames<D>]?: Optional<D['columns'][N]>;
  }
>;

/** Every column of the primary key. */
export type KeyOf<D extends TableDefinition> = Flat<{
  [N in KeyNames<D>]: Written<D['columns'][N]> | NullOf<D['columns'][N]>;
}>;

/** New values for columns outside the primary key. An `undefined` field leaves its column unchanged. */
export type UpdateOf<D extends TableDefinition> = Flat<{
  [N in Exclude<Names<D>, KeyNames<D>>]?: Optional<D['columns'][N]>;
}>;

/** What `update` accepts: new values, and key columns that keep theirs. */
export type ChangesOf<D extends TableDefinition> = UpdateOf<D> | Flat<{ [N in Names<D>]?: Optional<D['columns'][N]> }>;

/** A row to upsert. With `merge: true` it needs only its key. */
export type UpsertOf<D extends TableDefinition, Merge> = [Merge] extends [true]
  ? Flat<Pick<InsertOf<D>, KeyNames<D> & keyof InsertOf<D>> & UpdateOf<D>>
  : InsertOf<D>;

/** Non-null operands for the columns outside the primary key that have one of these types. */
type OperandsOf<D extends TableDefinition, T extends TypeName> = Flat<{
  [N in Exclude<NamesOfType<D['columns'], T> & Names<D>, KeyNames<D>>]?: Written<D['columns'][N]> | undefined;
}>;

/** What `increment` may add to. */
export type AmountsOf<D extends TableDefinition> = OperandsOf<D, 'int' | 'float' | 'decimal'>;

/** What `min` and `max` may compare with. */
export type BoundsOf<D extends TableDefinition> = OperandsOf<D, Ordered>;

/** What `select` and `returning` may name besides `*`. */
export type Selectable<D extends TableDefinition> = Listed<
  NamesOfType<D['columns'], TypeName> | '$version' | '$expiresAt'
>;

/** The members of `R` that `S` names. */
export type Picked<R, S> = Flat<
  Pick<
    R & { $version: number; $expiresAt: Date | null },
    (('*' extends S ? keyof R : never) | S) & (keyof R | '$version' | '$expiresAt')
  >
>;

/** What `returning` asks for of the row `R`; `never` without it. */
export type ReturnedOf<R, Columns> = Columns extends readonly (infer Name)[] ? Picked<R, Name> : R;

/** Without `returning`, an insert returns the primary key if the cluster can generate it. */
export type InsertedOf<D extends TableDefinition, R, Columns> = [Columns] extends [never]
  ? [Extract<D['columns'][KeyNames<D>], { readonly generated: 'id' | 'uuid' }>] extends [never]
    ? never
    : Picked<R, D['primaryKey'][number]>
  : ReturnedOf<R, Columns>;
