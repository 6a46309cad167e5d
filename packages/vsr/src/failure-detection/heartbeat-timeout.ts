import { jittered, setTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';

/**
 * A prepare of a view that was left: its primary was alive, but a large prepare on a slow line kept its heartbeats back. The client
 * sends the same to the next primary, so that one is given more time. Nothing else comes of it: the old one may hear nobody.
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
    r.detector.heartbeatGapUs = Math.max(gapUs, Math.floor(r.detector.heartbeatGapUs * 0.9 + gapUs * 0.1));
  }
  r.detector.primaryHeardUs = r.now;
}

/** Adaptive: a machine that stalls now and then is not taken for a dead one, within the ceiling. */
export function heartbeatTimeoutMs<S>(r: Replica<S>): number {
  const { heartbeatTimeoutFloorMs, heartbeatTimeoutCeilingMs, heartbeatGapFactor } = r.timing;
  const wanted = (r.detector.heartbeatGapUs / 1000) * heartbeatGapFactor;
  return jittered(r, Math.min(heartbeatTimeoutCeilingMs, Math.max(heartbeatTimeoutFloorMs, wanted)));
}

/** From here on the primary has so long to be heard. */
export function setHeartbeatTimeout<S>(r: Replica<S>, delayMs: number): void {
  r.detector.heartbeatDueUs = r.now + delayMs * 1000;
  setTimer(r, 'heartbeat-timeout', delayMs);
}
