import type { JsonValue } from '@kimberlite/kernel';
import type { NamesOfType, NullOf, TypeOf, Written } from './columns.ts';

// The conditions that follow from a column's definition.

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

/** Operators for a text or uuid column. */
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
export interface JsonComparison<V = JsonValue> extends Equality<V> {
  /** Is a list that has this item. */
  readonly contains?: JsonValue | (V extends readonly (infer Item)[] ? Item : never);
}

/** Operators for a path into a json column. */
export interface PathComparison extends JsonComparison, Omit<TextComparison<Scalar>, keyof JsonComparison> {}

type Scalar = string | number | boolean;

/** A bare object is read as operators, so a json column is compared with an object through `eq`. */
export type ConditionOf<Column> =
  | NullOf<Column>
  | (TypeOf<Column> extends 'json'
      ? Scalar | readonly JsonValue[] | JsonComparison<JsonValue | Written<Column>>
      :
          | Written<Column>
          | (TypeOf<Column> extends 'text' | 'uuid'
              ? TextComparison<Written<Column>, NullOf<Column>>
              : TypeOf<Column> extends 'bytes'
                ? BytesComparison<NullOf<Column>>
                : Comparison<Written<Column>, NullOf<Column>>));

/** A condition on a path into a json column. */
export type JsonPathCondition = Scalar | null | readonly JsonValue[] | PathComparison;

/** A path into one of these json columns. */
export type JsonPath<Name> = `${Name & string}${'.' | '['}${string}`;

/** Conditions on these columns alone, as in a check or in `having`. */
export type ConditionsOn<C> = {
  readonly [N in (keyof C & string) | JsonPath<NamesOfType<C, 'json'>> | 'and' | 'or' | 'not']?: N extends keyof C
    ? ConditionOf<C[N]>
    : N extends 'and' | 'or'
      ? readonly ConditionsOn<C>[]
      : N extends 'not'
        ? ConditionsOn<C>
        : JsonPathCondition;
};
