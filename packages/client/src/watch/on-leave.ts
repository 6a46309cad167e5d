/**
 * Calls `left` as soon as a loop over the generator is left. A generator that awaits handles `return` and `throw` only
 * after it wakes, so a destroyed stream would otherwise keep its watch until the next change.
 */
export function onLeave<T>(items: AsyncGenerator<T, undefined>, left: () => void): AsyncGenerator<T, undefined> {
  const leave = items.return.bind(items);
  const fail = items.throw.bind(items);
  items.return = (value) => {
    left();
    return leave(value);
  };
  items.throw = (error) => {
    left();
    return fail(error);
  };
  return items;
}
