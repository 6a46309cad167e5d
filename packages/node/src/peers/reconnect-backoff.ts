import { backoffMs, randomFloat, type RandomState } from '@kimberlite/base';

/** The first delay. A restarted node is back within a few of these. */
const firstMs = 10;

/**
 * The longest delay while the peer's host refuses connections. Retrying is cheap, and a restarted peer should reconnect
 * at once.
 */
const refusedMaxMs = 80;

/** The longest delay otherwise, as when the host is down or its name does not resolve. */
const otherMaxMs = 1000;

/** The delay after `failures` consecutive failed attempts. Jitter keeps the nodes from retrying together. */
export function reconnectDelayMs(options: {
  failures: number;
  connectionRefused: boolean;
  random: RandomState;
}): number {
  const { failures, connectionRefused, random } = options;
  const cap = connectionRefused ? refusedMaxMs : otherMaxMs;
  const full = backoffMs(firstMs, failures, { maxMs: cap });
  return full * (0.5 + randomFloat(random) / 2);
}
