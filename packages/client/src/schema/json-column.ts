import type { JsonValue } from '@kimberlite/language';

/**
 * `T` without what JSON cannot hold, such as a Date. Unlike `JsonValue`, it accepts an interface.
 * @typeParam Unknown What a member of type `unknown` must be.
 */
export type AsJson<T, Unknown = JsonValue> = unknown extends T
  ? Unknown
  : T extends JsonValue
    ? T
    : T extends readonly (infer Item)[]
      ? readonly AsJson<Item, Unknown>[]
      : T extends bigint | symbol | undefined | Date | Uint8Array | ((...args: never) => unknown)
        ? JsonValue
        : [keyof T] extends [never]
          ? JsonValue
          : {
              readonly [K in keyof T]:
                | AsJson<T[K], Unknown>
                | (Partial<Pick<T, K>> extends Pick<T, K> ? undefined : never);
            };

/** A json column whose values have the type `T`, returned by {@link json}. */
export interface JsonColumn<T> {
  /** The column type. */
  readonly type: 'json';
  /** Carries the type of the values. It is absent at run time. */
  readonly valueType?: T;
}

type Declared<T, Settings = unknown> = [T] extends [AsJson<T, unknown>]
  ? JsonColumn<T> & Settings
  : 'json<T>: T must hold only JSON values; replace its Dates, bigints, bytes and functions';

/**
 * Defines a json column whose values have the type `T`, which may be an interface. Only the compiler checks `T`.
 * @example
 * const columns = { id: 'int', address: json<Address>(), tags: json<string[]>({ default: [] }) } as const;
 */
export function json<T = NonNullable<JsonValue>>(settings?: { readonly nullable?: false }): Declared<T>;
/** Defines a nullable json column whose values have the type `T`. */
export function json<T = NonNullable<JsonValue>>(settings: {
  readonly nullable: true;
  readonly default?: NoInfer<T> | null;
}): Declared<T, { readonly nullable: true }>;
/** Defines a json column with a default, whose values have the type `T`. */
export function json<T = NonNullable<JsonValue>>(settings: {
  readonly nullable?: false;
  readonly default: NoInfer<T>;
}): Declared<T, { readonly default: NonNullable<JsonValue> }>;
export function json(settings: object = {}): unknown {
  const unknown = Object.keys(settings).find((name) => name !== 'nullable' && name !== 'default');
  if (unknown !== undefined) throw new TypeError(`json: ${unknown} is not a setting; use nullable and default.`);
  return { type: 'json', ...settings };
}

/** The plain json columns of `Shape` for which `Given` has a value that is not a `JsonValue`. */
type Unusual<Shape, Given> = {
  [N in keyof Shape & keyof Given]-?: [Given[N]] extends [Shape[N]]
    ? never
    : [NonNullable<JsonValue>] extends [Shape[N]]
      ? N
      : never;
}[keyof Shape & keyof Given];

type WithInterfaces<Shape, Given, Names extends keyof Given = Unusual<Shape, Given>> = [Names] extends [never]
  ? never
  : { [N in keyof Shape]: Shape[N] | (N extends Names ? AsJson<NonNullable<Given[N]>> : never) };

/**
 * A `Shape`, whose plain json columns also accept an interface that holds only JSON values. No single type says that,
 * so `Given` is inferred from the argument.
 */
export type Writing<Shape, Given> = Shape | ([Given] extends [unknown] ? WithInterfaces<Shape, Given> : Given & Shape);

type EachWithInterfaces<Shape, Given> = Given extends unknown ? WithInterfaces<Shape, Given> : never;

/** A list of {@link Writing} rows, which may differ in the columns that they name. */
export type WritingAll<Shape, Given> =
  | readonly Shape[]
  | ([Given] extends [unknown]
      ? readonly (Shape | EachWithInterfaces<Shape, Given>)[]
      : readonly Given[] & readonly Shape[]);
