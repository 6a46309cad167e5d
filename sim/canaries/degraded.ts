import type { DegradedReport } from '@kimberlite/sim';

/**
 * An absolute limit on messages per call with three replicas. Comparing the healthy and degraded runs would miss a bug
 * that slows both. The correct build needs a little over four messages per command or read.
 */
const messagesMax = 6;

/** Describes the exceeded limit, or returns null. */
export function costOverLimit({ healthy, degraded }: DegradedReport): string | null {
  for (const { messages } of [healthy, degraded]) {
    if (messages > messagesMax) return `${messages.toFixed(1)} messages per call, and ${messagesMax} are allowed`;
  }
  return null;
}
