import { isInForce } from '@kimberlite/base';
import { jittered, setTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';

/**
 * Raises the heartbeat timeout to its ceiling when a prepare from an earlier view arrives. It shows that the old
 * primary was alive, and that a large prepare on a slow link only delayed its heartbeats. The client will send the same
 * request to the next primary, which would time out too. The old prepare has no other effect, because its sender may be
 * unable to receive.
 */
export function extendHeartbeatTimeout<S>(r: Replica<S>): void {
  const { heartbeatTimeoutCeilingMs, heartbeatGapFactor } = r.timing;
  r.detector.heartbeatGapUs = Math.max(
    r.detector.heartbeatGapUs,
    Math.floor((heartbeatTimeoutCeilingMs * 1000) / heartbeatGapFactor),
  );
}

export function noteHeartbeatGap<S>(r: Replica<S>): void {
  if (r.detector.primaryHeardUs !== null) {
    const gapUs = r.now - r.detector.primaryHeardUs;
    // Weight each gap by its length when updating the average. Reads and watches cause extra heartbeats, and with equal
    // weights their many short gaps would at once erase the record of a stall.
    const isWeighted = isInForce('weighted-heartbeats', r.versions.inForce);
    const weight = 0.1 * (isWeighted ? Math.min(1, gapUs / (r.timing.heartbeatMs * 1000)) : 1);
    r.detector.heartbeatGapUs = Math.max(gapUs, Math.floor(r.detector.heartbeatGapUs * (1 - weight) + gapUs * weight));
  }
  r.detector.primaryHeardUs = r.now;
}

/** The timeout adapts to recent heartbeat gaps, so that a primary that sometimes stalls is not declared dead. */
export function heartbeatTimeoutMs<S>(r: Replica<S>): number {
  const { heartbeatTimeoutFloorMs, heartbeatTimeoutCeilingMs, heartbeatGapFactor } = r.timing;
  const wanted = (r.detector.heartbeatGapUs / 1000) * heartbeatGapFactor;
  return jittered(r, Math.min(heartbeatTimeoutCeilingMs, Math.max(heartbeatTimeoutFloorMs, wanted)));
}

/** Gives the primary `delayMs` to send its next heartbeat. */
export function setHeartbeatTimeout<S>(r: Replica<S>, delayMs: number): void {
  r.detector.heartbeatDueUs = r.now + delayMs * 1000;
  setTimer(r, 'heartbeat-timeout', delayMs);
}
