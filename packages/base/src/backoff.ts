export interface BackoffLimits {
  /** The longest delay, in milliseconds. @default Infinity */
  readonly maxMs?: number;
  /** How often the delay may double. @default 16 */
  readonly doublingsMax?: number;
}

/** Exponential backoff: `firstMs`, doubled for each failure so far. Callers add their own jitter. */
export function backoffMs(firstMs: number, failures: number, limits: BackoffLimits): number {
  const { maxMs = Number.POSITIVE_INFINITY, doublingsMax = 16 } = limits;
  return Math.min(maxMs, firstMs * 2 ** Math.min(failures, doublingsMax));
}
