export type Timer = ReturnType<typeof setTimeout>;

/** The longest delay that `setTimeout` supports. A timer with a longer one fires at once. */
export const timerMsMax = 2 ** 31 - 1;

/** Sets a timer that does not keep the process alive. */
export function inBackground(work: () => void, afterMs: number): Timer {
  const timer: Timer & { readonly unref?: () => unknown } = setTimeout(work, afterMs);
  timer.unref?.();
  return timer;
}

/** Resolves with true after the delay, or with false as soon as `signal` aborts. */
export async function sleep(delayMs: number, signal?: AbortSignal): Promise<boolean> {
  if (delayMs > 0 && !signal?.aborted) {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      const timer = setTimeout(wake, delayMs);
      signal?.addEventListener('abort', wake);
    });
  }
  return !signal?.aborted;
}
