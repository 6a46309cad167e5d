/**
 * Follows a value that changes, and returns a function that unsubscribes. With one argument, it calls `listener`
 * without a value after each change, as React's `useSyncExternalStore` expects. With two, as Svelte 5 calls a store, it
 * passes the snapshot to `run` at once, and after each change.
 */
// The type is an intersection, so that a store that is derived from another can still reuse its `subscribe`, as in
// release 0.4.0, which had only the first form. `Parameters` and `bind` see only the last form, so its `invalidate` is
// optional and accepts whatever a wrapper passes on.
export type Subscribe<Snapshot> = ((listener: () => void) => () => void) &
  ((run: (...snapshot: Snapshot[]) => void, invalidate?: ReturnType<JSON['parse']>) => () => void);

/**
 * Builds a `subscribe` that also follows Svelte's store contract, which calls the listener at once. A plain listener
 * must not run that early, so the number of arguments tells the two apart.
 */
export const subscriber =
  <Snapshot>(listen: (listener: () => void) => () => void, read: () => Snapshot): Subscribe<Snapshot> =>
  (run: (...snapshot: Snapshot[]) => void, ...more: unknown[]) => {
    if (more.length !== 1) return listen(run);
    const unsubscribe = listen(() => run(read()));
    run(read());
    return unsubscribe;
  };
