import type { ReplicaId } from '@kimberlite/base';
import type { Address } from './address.ts';
import type { ValueType } from './value-types.ts';

interface KeyOptions<T> {
  /** One line for `--help`, error messages and the reference. The reference omits a final "(default …)". */
  readonly help: string;
  /** A clause in Markdown that the reference appends to `help`. */
  readonly details?: string;
  /** The reference's Default column, where the `default` value does not explain it. */
  readonly defaultText?: string;
  /** Set if SIGHUP applies a new value. Code must read such a key from `LiveSettings`. */
  readonly reloads?: true;
  /** How the value appears in a bug report, which must contain no secrets. */
  readonly report: (value: T) => unknown;
}

/** The required keys from which a default may be computed. */
export interface Placement {
  readonly replica: ReplicaId;
  readonly replicas: readonly Address[];
}

type Default<T> = T | ((placement: Placement) => T);

/** A key whose field in `NodeConfig` has the type `Value`. */
export interface KeyDefinition<Value> extends KeyOptions<NonNullable<Value>>, ValueType<Value> {
  readonly isRequired: boolean;
  readonly default?: Default<Value>;
}

export const required = <T>(type: ValueType<T>, options: KeyOptions<NoInfer<T>>): KeyDefinition<T> => ({
  ...type,
  ...options,
  isRequired: true,
});

/** A key that is undefined unless it is set. */
export const optional = <T>(type: ValueType<T>, options: KeyOptions<NoInfer<T>>): KeyDefinition<T | undefined> => ({
  ...type,
  ...options,
  isRequired: false,
});

/** A key that is null unless it is set. */
export const nullable = <T>(type: ValueType<T>, options: KeyOptions<NoInfer<T>>): KeyDefinition<T | null> => ({
  ...type,
  ...options,
  isRequired: false,
  default: null,
});

export const defaulted = <T>(
  type: ValueType<T>,
  options: KeyOptions<NoInfer<T>> & { readonly default: Default<NoInfer<T>> },
): KeyDefinition<T> => ({ ...type, ...options, isRequired: false });
