import type { Comparison, Equality, JsonValue, SubstringSearch } from '@kimberlite/language';
import type { NamesOfType, NullOf, TypeOf, Written } from './columns.ts';

// The conditions that follow from a column's definition.

/** Operators for a text or uuid column. */
export interface TextComparison<V = string, Null = never> extends Comparison<V, Null>, SubstringSearch<string> {
  /** Makes the operators of {@link Equality} and {@link SubstringSearch} ignore case. */
  readonly ignoreCase?: boolean;
}

/** Operators for a bytes column. */
export interface BytesComparison<Null = never> extends Comparison<Uint8Array, Null>, SubstringSearch<Uint8Array> {}

/** Operators for a json column. */
export interface JsonComparison<V = JsonValue> extends Equality<V> {
  /** Is a list that has this item. */
  readonly contains?: JsonValue | (V extends readonly (infer Item)[] ? Item : never);
}

/** Operators for a path into a json column. */
export interface PathComparison extends JsonComparison, Omit<TextComparison<Scalar>, keyof JsonComparison> {}

type Scalar = string | number | boolean;

/**
 * What a `where` accepts for one column. A bare object is read as operators, so comparing a json column with an object
 * needs `eq`.
 */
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
