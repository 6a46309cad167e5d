import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Polls `condition` every `everyMs` (default 20) until it returns a value other than undefined. Rejects after
 * `timeoutMs` (default 30000).
 */
export async function waitFor<T>(
  what: string,
  condition: () => Promise<T | undefined>,
  options: { readonly timeoutMs?: number; readonly everyMs?: number; readonly signal?: AbortSignal } = {},
): Promise<T> {
  const { timeoutMs = 30_000, everyMs = 20, signal } = options;
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    signal?.throwIfAborted();
    const value = await condition();
    signal?.throwIfAborted();
    if (value !== undefined) return value;
    if (performance.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms waiting for ${what}`);
    await sleep(everyMs);
  }
}
