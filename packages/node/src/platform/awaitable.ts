/**
 * A value that is usually ready. Promises are costly on a node, because containment's hooks run for each one, so the
 * path of a request makes one only if it has to wait.
 */
export type Awaitable<T> = T | Promise<T>;

/** Calls `next` at once if the value is ready. */
export const andThen = <T, U>(value: Awaitable<T>, next: (value: T) => Awaitable<U>): Awaitable<U> =>
  value instanceof Promise ? value.then(next) : next(value);
