export type Timer = ReturnType<typeof setTimeout>;

/** A timer with a longer delay fires at once. */
export const timerMsMax = 2 ** 31 - 1;

/** Sets a timer that does not keep the process alive. */
export function inBackground(work: () => void, afterMs: number): Timer {
  const timer: Timer & { readonly unref?: () => unknown } = setTimeout(work, afterMs);
  timer.unref?.();
  return timer;
}
