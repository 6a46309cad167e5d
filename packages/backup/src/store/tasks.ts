/**
 * Runs tasks until the first one ends or `signal` aborts, then stops the others and waits for them. Settles as the
 * first one did.
 */
export async function firstOf<T>(
  signal: AbortSignal,
  tasks: readonly ((signal: AbortSignal) => Promise<T>)[],
): Promise<T> {
  signal.throwIfAborted();
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  signal.addEventListener('abort', abort);
  const running = tasks.map((task) => task(stop.signal));
  try {
    return await Promise.race(running);
  } finally {
    signal.removeEventListener('abort', abort);
    abort();
    await Promise.allSettled(running);
  }
}
