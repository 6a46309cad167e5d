/**
 * A value that is usually available at once. The request path creates a promise only if it has to wait, because the
 * async hooks that track application code make every promise costly.
 */
export type Awaitable<T> = T | Promise<T>;

/** Calls `next` at once if the value is ready. */
export const andThen = <T, U>(value: Awaitable<T>, next: (value: T) => Awaitable<U>): Awaitable<U> =>
  value instanceof Promise ? value.then(next) : next(value);
