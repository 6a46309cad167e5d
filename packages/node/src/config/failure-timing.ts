import { defaultTiming, type Timing } from '@kimberlite/vsr';

export const failureTimeoutMsDefault = defaultTiming.heartbeatTimeoutFloorMs;

/**
 * The protocol's timeouts for a value of `failureTimeoutMs`. Every wait for a peer or for the disk grows with it, or
 * the primary would give up its role, or a view change would time out, before the heartbeat timeout had passed.
 */
export function failureTiming(timeoutMs: number): Timing {
  const extraMs = timeoutMs - failureTimeoutMsDefault;
  const scaled = (ms: number): number => Math.round((ms * timeoutMs) / failureTimeoutMsDefault);
  const viewChangeMs = scaled(defaultTiming.viewChangeMs);
  return {
    ...defaultTiming,
    heartbeatTimeoutFloorMs: timeoutMs,
    heartbeatTimeoutCeilingMs: defaultTiming.heartbeatTimeoutCeilingMs + 2 * extraMs,
    voteWindowMs: defaultTiming.voteWindowMs + extraMs,
    viewChangeMs,
    viewChangeCeilingMs: Math.max(defaultTiming.viewChangeCeilingMs, 2 * viewChangeMs),
    abdicateMs: defaultTiming.abdicateMs + extraMs,
    forfeitMs: defaultTiming.forfeitMs + extraMs,
    diskLagMs: defaultTiming.diskLagMs + extraMs,
    // Cap this timeout, because a longer one would only delay repairs after a lost message.
    repairTimeoutMs: Math.min(scaled(defaultTiming.repairTimeoutMs), 1000),
    queryTimeoutMs: defaultTiming.queryTimeoutMs + extraMs,
    stopMs: defaultTiming.stopMs + extraMs,
  };
}
