import type { NullOf, TypeOf } from './columns.ts';
import type { TableDefinition } from './define-table.ts';
import type { ColumnAt } from './path-types.ts';

// Infers the types of computed columns by the rules of the kernel's signatures. An expression has a union of tags: its
// type, and 'null' if it can be null. A number that is not a literal may be an int or a float, and has the tag
// 'number'.

type NumberTag<N extends number> = number extends N ? 'number' : `${N}` extends `${bigint}` ? 'int' : 'float';

type ConstantTags<V> = V extends string
  ? 'text'
  : V extends number
    ? NumberTag<V>
    : V extends bigint
      ? 'int'
      : V extends boolean
        ? 'bool'
        : V extends Date
          ? 'timestamp'
          : 'null';

/**
 * The type tags of a column. A path into JSON, for which `ColumnAt` gives either `never` or every kind of column,
 * counts as nullable JSON.
 */
type ColumnTags<Column> = 'json' extends ([Column] extends [never] ? 'json' : TypeOf<Column>)
  ? 'json' | 'null'
  :
      | (Column extends { readonly mayBeInt: true } ? 'number' : TypeOf<Column>)
      | (null extends NullOf<Column> ? 'null' : never);

/**
 * Whether an operand can make the result null. A JSON operand can, because a value of an unexpected kind is read as
 * null.
 */
type NullIn<T> = T extends 'null' | 'json' ? 'null' : never;

type NumberOf<T> = 'decimal' extends T
  ? 'decimal'
  : [T & ('float' | 'json')] extends [never]
    ? 'number' extends T
      ? 'number'
      : 'int'
    : 'float';

type CommonOf<T> = [T] extends ['json' | 'null']
  ? T & 'json'
  : [T] extends ['int' | 'float' | 'decimal' | 'number' | 'json' | 'null']
    ? NumberOf<T>
    : 'text' extends T
      ? 'text'
      : Exclude<T, 'json' | 'null'>;

type SumOf<T> = 'timestamp' extends T ? 'timestamp' : NumberOf<T>;
type ChoiceOf<T> = CommonOf<T> | NullIn<T>;
type NullByZero<Divisor> = Divisor extends number ? (0 extends Divisor ? 'null' : never) : 'null';

/** The operands of `if` without its conditions. */
type Results<L> = L extends readonly [unknown, infer Result, ...infer Rest]
  ? Result | Results<Rest>
  : L extends readonly (infer Last)[]
    ? Last
    : never;

type NullIfAll<D, C, L> = L extends readonly [infer First, ...infer Rest]
  ? NullIn<Tags<D, C, First>> & NullIfAll<D, C, Rest>
  : 'null';

type NullByCast<E, From, To> = E extends number | bigint | { readonly value: unknown }
  ? NullIn<From>
  : To extends 'text'
    ? NullIn<From>
    : [From] extends ['int' | To]
      ? never
      : 'null';

/** The result's type tags for the operator `Name`. `L` is its list of operands, and `T` the union of their tags. */
type ListTags<D, C, Name, L extends readonly unknown[], T> = Name extends 'add' | 'multiply'
  ? SumOf<T> | NullIn<T>
  : Name extends 'subtract'
    ? ([T] extends ['timestamp' | 'null'] ? 'int' : SumOf<T>) | NullIn<T>
    : Name extends 'divide'
      ? NumberOf<T | 'float'> | NullIn<T> | NullByZero<L[1]>
      : Name extends 'quotient' | 'remainder'
        ? NumberOf<T> | NullIn<T> | NullByZero<L[1]>
        : Name extends 'concat'
          ? 'text' | NullIn<T>
          : Name extends 'coalesce'
            ? CommonOf<T> | NullIfAll<D, C, L>
            : 'bool' | ([Name, L[1]] extends ['eq' | 'ne', null] ? never : NullIn<T>);

/**
 * The result's type tags for an operator whose last argument is a literal, such as `cast` or `round`. `T` holds the
 * tags of its operand.
 */
type SettingTags<Name, L extends readonly unknown[], T> = Name extends 'cast'
  ? L[1] | NullByCast<L[0], T, L[1]>
  : (Name extends 'round' ? NumberOf<T> : Name extends 'toFixed' ? 'text' : 'int') | NullIn<T>;

type OperationTags<D, C, Name, L> = Name extends 'value'
  ? ConstantTags<L>
  : Name extends 'count'
    ? 'int'
    : Name extends 'not'
      ? 'bool' | NullIn<Tags<D, C, L>>
      : L extends readonly unknown[]
        ? Name extends 'if'
          ? ChoiceOf<Tags<D, C, Results<L>>>
          : Name extends 'round' | 'toFixed' | 'cast' | 'datePart'
            ? SettingTags<Name, L, Tags<D, C, L[0]>>
            : ListTags<D, C, Name, L, Tags<D, C, L[number]>>
        : never;

/**
 * The type tags of the operation `E`. Optional members are skipped, which ends the recursion if `E` is the general type
 * of all expressions.
 */
type MemberTags<D, C, E, Name extends keyof E> = Name extends unknown
  ? undefined extends E[Name]
    ? never
    : OperationTags<D, C, Name, E[Name]>
  : never;

/**
 * The type tags of the expression `E` on the table `D`, where `C` holds the computed columns that `E` can name. The
 * first test ends the recursion for `any`, and for names that are not literals.
 */
type Tags<D, C, E> = string extends E
  ? 'json' | 'null'
  : E extends string
    ? E extends keyof C
      ? Tags<D, Omit<C, E>, C[E]>
      : ColumnTags<ColumnAt<D, E>>
    : E extends number | bigint | boolean | Date | null | undefined
      ? ConstantTags<E>
      : MemberTags<D, C, E, Exclude<keyof E, 'where' | 'offsetChanges'>>;

type ColumnOf<T> = { readonly nullable: 'null' extends T ? true : false } & ('number' extends T
  ? { readonly type: 'float'; readonly mayBeInt: true }
  : { readonly type: [T] extends ['null'] ? 'text' : Exclude<T, 'null'> });

// Each `extends infer` below keeps the compiler from expanding every branch of `Tags` while it infers `C`.

/** The definitions of the columns that `C` computes from those of `D`. */
export type ComputedColumns<D, C> = {
  readonly [N in keyof C]: Tags<D, Omit<C, N>, C[N]> extends infer T ? ColumnOf<T> : never;
};

/** The relations that a `with` counts. */
export type CountedNames<W> = string extends keyof W
  ? never
  : { [N in keyof W]-?: W[N] extends { readonly count: true } ? N : never }[keyof W];

type WithColumns<D extends TableDefinition, Added> = Omit<D, 'columns'> & {
  readonly columns: D['columns'] & Added;
} extends infer Wider extends TableDefinition
  ? Wider
  : D;

/** A definition with a query's computed columns, and with the counts of its `with`. */
export type Computing<D extends TableDefinition, C, W = unknown> = [keyof C | CountedNames<W>] extends [never]
  ? D
  : string extends keyof C
    ? D
    : ComputedColumns<D, C & Record<CountedNames<W>, 0>> extends infer Added
      ? WithColumns<D, Added>
      : never;
