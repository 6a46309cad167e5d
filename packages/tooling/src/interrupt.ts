const graceMs = 2000;

/**
 * Aborts shortly after `signal`. Calls in flight can finish, but cannot delay the exit if the cluster has no quorum.
 */
export function graceAfter(signal: AbortSignal): AbortSignal {
  const over = new AbortController();
  const begin = (): void => void setTimeout(() => over.abort(), graceMs).unref();
  if (signal.aborted) begin();
  else signal.addEventListener('abort', begin, { once: true });
  return over.signal;
}

/**
 * Calls `stop` on the first SIGINT or SIGTERM, so that a command can end in order. A second one ends the process.
 * Returns a function that removes the handlers.
 */
export function onInterrupt(stop: () => void): () => void {
  const names = ['SIGINT', 'SIGTERM'] as const;
  for (const name of names) process.once(name, stop);
  return () => {
    for (const name of names) process.off(name, stop);
  };
}
