/** Follows a value that changes, and returns a function that unsubscribes. */
export interface Subscribe<Snapshot> {
  /** Calls `listener` after each change, as React's `useSyncExternalStore` expects. */
  (listener: () => void): () => void;
  /** With two arguments, as Svelte 5 calls a store: passes the snapshot to `run` at once, and after each change. */
  (run: (...snapshot: Snapshot[]) => void, invalidate: (() => void) | undefined): () => void;
}

/** A plain listener must not run before `subscribe` has returned, so only the number of arguments can select Svelte's contract. */
export const subscriber =
  <Snapshot>(listen: (listener: () => void) => () => void, read: () => Snapshot): Subscribe<Snapshot> =>
  (run: (...snapshot: Snapshot[]) => void, ...more: unknown[]) => {
    if (more.length !== 1) return listen(run);
    const unsubscribe = listen(() => run(read()));
    run(read());
    return unsubscribe;
  };
