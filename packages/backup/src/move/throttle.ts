// Copying a tenant competes with the clients of both clusters. A step that takes longer than the fastest recent one
// shows that its cluster is busy, so the copy then rests for twice the difference. It does not rest while it has to
// catch up with the tenant's writes.
//
// For example, if the fastest step took 20 ms, a step of 50 ms is followed by a rest of 60 ms.

import type { MoveSide } from '@kimberlite/kernel';

/**
 * The number of recent steps whose fastest is the baseline. Only time above the baseline counts as load, so that
 * network latency and the kind of data do not.
 */
const comparedSteps = 64;
/**
 * For this many steps, a step's whole time counts as delay. The nodes are still compiling their code, so there is no
 * fast step to compare with yet.
 */
const firstSteps = 16;
/** The copy rests for this many times a step's delay. `restMsMax` keeps a failover from causing a long rest. */
const restFactor = 2;
const restMsMax = 1000;
/**
 * Throttling ends once the copy has sent this many times the tenant's size. By then it is catching up with new writes,
 * and needs its full speed.
 */
const tenantSizesMax = 2;

/** Slows a copy down while either cluster is busy, so that their clients come first. */
export class Throttle {
  private readonly recentMs: Record<MoveSide, number[]> = { source: [], target: [] };
  private readonly bytesMax: number;

  /** `tenantBytes` includes the tenant's history. */
  constructor(tenantBytes: number) {
    this.bytesMax = tenantSizesMax * tenantBytes;
  }

  /** How long to rest after a step of the copy. */
  restMs(at: MoveSide, tookMs: number, copy: { readonly bytes: number; readonly pendingChanges: number }): number {
    const recentMs = this.recentMs[at];
    if (recentMs.push(tookMs) > comparedSteps) recentMs.shift();
    if (copy.pendingChanges > 0 || copy.bytes > this.bytesMax) return 0;
    const fastestMs = recentMs.length > firstSteps ? Math.min(...recentMs) : 0;
    return Math.min(restFactor * (tookMs - fastestMs), restMsMax);
  }
}
