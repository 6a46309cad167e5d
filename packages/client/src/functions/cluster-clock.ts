import { clockInput } from '@kimberlite/wire/client';
import { answerText } from '../calls/named-calls.ts';
import { answerOf } from '../calls/read-results.ts';
import { needsRelease } from './channel-feed.ts';
import type { ClusterClock } from './channel-types.ts';
import type { FunctionCalls } from './function-calls.ts';

/** The readings of which the quickest is used. The first often waits for a connection. */
const readings = 3;
/** The age at which a clock is read again. A quartz clock drifts by up to 6 ms in this time. */
const refreshMs = 60_000;
/** The shortest time between attempts, and the difference between the device's clocks that shows a sleep or a change. */
const jumpMs = 1_000;

interface Reading {
  /** The cluster's time minus `performance.now()`. */
  readonly offsetMs: number;
  readonly errorMs: number;
  readonly atMs: number;
  /** `Date.now()` minus `performance.now()`. */
  readonly wallMs: number;
}

async function read(calls: () => FunctionCalls): Promise<Reading> {
  let best: Reading | undefined;
  for (let i = 0; i < readings; i++) {
    const { driver, tenantId } = calls();
    const sentMs = performance.now();
    const result = await driver.pinnedQuery(calls().queryBody(null, clockInput), { type: 'local' }, {}, tenantId);
    const atMs = performance.now();
    const errorMs = (atMs - sentMs) / 2;
    const clusterMs = Number(answerText(answerOf(result).answer)) / 1_000;
    if (Number.isNaN(clusterMs)) throw needsRelease("The cluster's clock");
    if (!best || errorMs < best.errorMs)
      best = { offsetMs: clusterMs + errorMs - atMs, errorMs, atMs, wallMs: Date.now() - atMs };
  }
  return best as Reading;
}

/**
 * Reads the cluster's clock, and continues it with the device's monotonic one, which no user can set. That clock may
 * stop while the device sleeps. So `now` reads the cluster's again if it no longer agrees with the device's wall clock.
 */
export async function clusterClock(calls: () => FunctionCalls): Promise<ClusterClock> {
  let last = await read(calls);
  let nextTryMs = 0;
  const refresh = async (): Promise<void> => {
    nextTryMs = Infinity;
    last = await read(calls).catch(() => last);
    nextTryMs = performance.now() + jumpMs;
  };
  return {
    get errorMs() {
      return last.errorMs;
    },
    now() {
      const nowMs = performance.now();
      const isOld = nowMs - last.atMs > refreshMs || Math.abs(Date.now() - nowMs - last.wallMs) > jumpMs;
      if (isOld && nowMs >= nextTryMs) void refresh();
      return new Date(nowMs + last.offsetMs);
    },
  };
}
