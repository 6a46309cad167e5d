import { setTimeout as sleep } from 'node:timers/promises';

export interface PollClock {
  nowMs(): number;
  pause(ms: number, signal?: AbortSignal): Promise<void>;
}

export interface PollOptions {
  readonly timeoutMs: number;
  /** The pause between the end of one read and the start of the next. */
  readonly everyMs: number;
  /** Ends a pause early, and rejects with an `AbortError`. */
  readonly signal?: AbortSignal | undefined;
  /** Replaces the process's monotonic clock and its timers. */
  readonly clock?: PollClock;
}

const processClock: PollClock = {
  nowMs: () => performance.now(),
  pause: (ms, signal) => sleep(ms, undefined, { signal }),
};

/**
 * Repeats `read` until its value passes `isDone`, or `timeoutMs` has passed. Returns the latest value in both cases, so
 * that the caller can report what it still waited for. It always reads once, and never interrupts a read.
 */
export async function pollUntil<T>(
  read: () => T | Promise<T>,
  isDone: (value: T) => boolean,
  { timeoutMs, everyMs, signal, clock = processClock }: PollOptions,
): Promise<T> {
  for (const untilMs = clock.nowMs() + timeoutMs; ; await clock.pause(everyMs, signal)) {
    const value = await read();
    if (isDone(value) || clock.nowMs() >= untilMs) return value;
  }
}

/**
 * Polls `condition` every `everyMs` (default 20) until it returns a value other than undefined. Rejects after
 * `timeoutMs` (default 30000), or with the reason of an aborted `signal`.
 */
export async function waitFor<T>(
  what: string,
  condition: () => Promise<T | undefined>,
  options: { readonly timeoutMs?: number; readonly everyMs?: number; readonly signal?: AbortSignal } = {},
): Promise<T> {
  const { timeoutMs = 30_000, everyMs = 20, signal } = options;
  const read = async (): Promise<T | undefined> => {
    signal?.throwIfAborted();
    const value = await condition();
    signal?.throwIfAborted();
    return value;
  };
  const found = await pollUntil(read, (value) => value !== undefined, { timeoutMs, everyMs });
  if (found === undefined) throw new Error(`timed out after ${timeoutMs} ms waiting for ${what}`);
  return found;
}
