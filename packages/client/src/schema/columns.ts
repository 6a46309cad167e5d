import type { ColumnType, JsonValue } from '@kimberlite/language';
import type { Bytes } from './bytes.ts';

// Column definitions, and the types of their values. `Int` is how the client returns ints: number, or bigint.

/** What each column type accepts in a typed table. */
export interface WrittenValues {
  readonly int: number | bigint;
  readonly float: number;
  readonly decimal: string | number | bigint;
  readonly text: string;
  readonly uuid: string;
  readonly bool: boolean;
  readonly bytes: Uint8Array;
  readonly timestamp: Date;
  readonly json: NonNullable<JsonValue>;
}

/** The name of a column type. */
export type TypeName = keyof WrittenValues;

/** A column of a {@link TableDefinition}: a type, with `?` if it is nullable, or an object with more settings. */
export type ColumnDefinition =
  | ColumnType
  | `${ColumnType}?`
  | {
      readonly [T in ColumnType]: {
        readonly type: T | `${T}?`;
        readonly nullable?: boolean;
        /** The value of the column in a row that omits it. */
        readonly default?: WrittenValues[T] | null;
        /** Fills the column in a row that omits it: with a new int, a new uuid or the commit timestamp. */
        readonly generated?: T extends 'int' ? 'id' : T extends 'uuid' ? 'uuid' : T extends 'timestamp' ? 'now' : never;
        /** The only values that a text column accepts, besides null. Its type is their union. */
        readonly values?: T extends 'text' ? readonly string[] : never;
      };
    }[ColumnType];

/** Maps column names to their definitions. */
export type ColumnDefinitions = Readonly<Record<string, ColumnDefinition>>;

/** The type name of a column definition, without its `?`. */
export type TypeOf<Column> = Column extends { readonly type: infer T }
  ? TypeOf<T>
  : { [T in ColumnType]: Column extends T | `${T}?` ? T : never }[ColumnType];

/** `null` if the column is nullable, otherwise `never`. */
export type NullOf<Column> = Column extends
  | `${ColumnType}?`
  | { readonly type: `${ColumnType}?` }
  | { readonly nullable: true }
  ? null
  : never;

/** The same column, but nullable. */
export type Nullable<Column> = (Column extends string ? { readonly type: Column } : Omit<Column, 'nullable'>) & {
  readonly nullable: true;
};

/** Makes editors and compiler errors show the members of a union instead of its derivation. */
export type Listed<T> = [T] extends [infer Members] ? Members : never;

/** Makes editors and compiler errors show the members of a type instead of its derivation. */
export type Flat<T> = { [K in keyof T]: T[K] } & {};

/**
 * Infers `Given` from an argument, but checks the argument as a `Shape`. The constraint of a type parameter would let
 * misspelled members pass.
 * @typeParam Argument The argument's type in terms of `Given`.
 */
export type Checked<Given, Shape, Argument = Given> = [Given] extends [unknown] ? Shape : Argument;

/** An object without members. */
export type None = Record<never, never>;

/** A column's value as it is written, without null. See {@link WrittenValues}. */
export type Written<Column> = Column extends { readonly values: readonly (infer Allowed)[] }
  ? Allowed
  : Column extends { readonly valueType?: infer T }
    ? unknown extends T
      ? WrittenValues[TypeOf<Column>]
      : NonNullable<T>
    : WrittenValues[TypeOf<Column>];

/** A column's value as it is read. */
export type Read<Column, Int> = Listed<
  | (TypeOf<Column> extends 'int'
      ? Int
      : TypeOf<Column> extends 'decimal'
        ? string
        : TypeOf<Column> extends 'bytes'
          ? Bytes
          : Written<Column>)
  | (Column extends { readonly mayBeInt: true } ? Int : never)
  | NullOf<Column>
>;

/** The names of the columns that have one of these types. */
export type NamesOfType<C, T extends TypeName> = Listed<
  { [N in keyof C & string]: TypeOf<C[N]> extends T ? N : never }[keyof C & string]
>;

/** The types whose values have an order. */
export type Ordered = Exclude<TypeName, 'json'>;

/** The names of the columns that can be sorted, grouped and indexed. */
export type OrderedNames<C> = string extends keyof C ? string : NamesOfType<C, Ordered>;

/** The run-time form of {@link TypeOf}. */
export const typeOf = (column: ColumnDefinition): string =>
  String(typeof column === 'string' ? column : column?.type).replace('?', '');

/** The run-time form of {@link NullOf}. */
export const isNullable = (column: ColumnDefinition | undefined): boolean =>
  typeof column === 'object' ? column.nullable === true || isNullable(column.type) : String(column).endsWith('?');
