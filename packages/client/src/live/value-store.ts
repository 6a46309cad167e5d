import { reportUncaught } from './live-store.ts';
import { subscriber } from './subscribe.ts';

/** Calls each listener. One that throws does not stop the others. */
export function callEach<Args extends unknown[]>(listeners: Set<(...args: Args) => void>, ...args: Args): void {
  for (const listener of [...listeners]) {
    try {
      if (listeners.has(listener)) listener(...args);
    } catch (error) {
      reportUncaught(error);
    }
  }
}

/** Adds a listener, and returns a function that removes it. The same function can be added twice. */
export function listen<Args extends unknown[]>(
  listeners: Set<(...args: Args) => void>,
  listener: (...args: Args) => void,
): () => void {
  const own = (...args: Args): void => listener(...args);
  listeners.add(own);
  return () => void listeners.delete(own);
}

/** A store whose owner replaces its snapshot. */
export function valueStore<Snapshot extends object>(snapshot: Snapshot) {
  const listeners = new Set<() => void>();
  const getSnapshot = (): Snapshot => snapshot;
  return {
    getSnapshot,
    subscribe: subscriber((listener) => listen(listeners, listener), getSnapshot),
    set(change: Partial<Snapshot>): void {
      if (Object.entries(change).every(([name, value]) => Reflect.get(snapshot, name) === value)) return;
      snapshot = { ...snapshot, ...change };
      callEach(listeners);
    },
  };
}
