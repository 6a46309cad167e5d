import type { HostTimer } from '@kimberlite/host';
import type { NodeTimers } from '../platform/timers.ts';

// A prepare of 1 MiB takes almost a second at 10 Mbit/s, and the heartbeats that follow it wait as long. Its bytes show
// that the peer is alive, so they hold back the timeout. That only delays a vote, and cannot affect safety.

/**
 * The smallest socket read that counts as progress of a large message. It is below a full packet but above a ping,
 * which must not count because a primary that has stepped down still sends pings.
 */
export const bulkReadBytesMin = 1024;
/** Arrivals are handled once they add up to this much, and at most this often. */
const batch = { bytesMin: 8192, everyMs: 30 } as const;
/**
 * The slowest transfer that keeps postponing the failure timeout: half a megabit per second. Below that rate a view
 * change is allowed, because another primary may do better.
 */
const bytesPerMsMin = 64;
/**
 * A congested link loses packets, and delivers nothing until TCP has resent them. The longer a transfer, the longer it
 * may stall, up to this.
 */
const stallMsMax = 1_000;
/** The longest that arriving bytes may postpone a failure timeout while no complete message arrives. */
const heldMsMax = 30_000;

/**
 * Returns a function that counts the bytes from one peer, and postpones the failure timeout while a large message is
 * arriving.
 * @param report Notifies the replica of the arrival. Returns the timer that waits for this peer, or null.
 */
export function bulkArrivals(
  timers: Pick<NodeTimers, 'hold'>,
  report: () => HostTimer | null,
): (bytes: number) => void {
  let newBytes = 0;
  let reportedMs = Number.NEGATIVE_INFINITY;
  /** What has arrived since the held timeout was set. */
  let wait = { setMs: 0, bytes: 0 };

  function heldUntilMs(setMs: number, dueMs: number): number {
    wait = { setMs, bytes: newBytes + (wait.setMs === setMs ? wait.bytes : 0) };
    const timeoutMs = dueMs - setMs;
    const stallMs = Math.max(timeoutMs, Math.min(stallMsMax, timeoutMs + reportedMs - setMs));
    return Math.min(reportedMs + stallMs, dueMs + Math.min(heldMsMax, wait.bytes / bytesPerMsMin));
  }

  return (bytes) => {
    newBytes += bytes;
    if (newBytes < batch.bytesMin || performance.now() - reportedMs < batch.everyMs) return;
    reportedMs = performance.now();
    const timeout = report();
    if (timeout !== null) timers.hold(timeout, heldUntilMs);
    newBytes = 0;
  };
}
