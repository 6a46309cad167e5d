import { SegmentUnavailable } from '@kimberlite/base';
import { type KernelState, type RetryingTimers, retryingTimers, timerRetries } from '@kimberlite/kernel';
import type { StatusWarning } from '@kimberlite/wire';
import type { NodeParts } from './node-parts.ts';

type Parts = Pick<NodeParts, 'machineName' | 'host'>;

const hours = timerRetries.forUs / 3_600_000_000;

/** Null if no timer waits for another try, until the replica has loaded its tables, and while it fetches the timers' segment. */
export function retryingTimersOf({ machineName, host }: Parts): RetryingTimers | null {
  const replica = host.inspect();
  if (machineName !== undefined || replica?.execution.stateLoaded !== true) return null;
  try {
    return retryingTimers(replica.state as KernelState);
  } catch (error) {
    if (error instanceof SegmentUnavailable) return null;
    throw error;
  }
}

/** It follows from replicated state, so every node reports it, also after a failover or a restart. */
export function timerWarnings(parts: Parts): readonly StatusWarning[] {
  const retrying = retryingTimersOf(parts);
  if (retrying === null) return [];
  const { count, example } = retrying;
  const message =
    `${count === 1 ? '1 timer waits' : `${count} timers wait`} for a mutation that is missing or was terminated, such as ` +
    `"${example.function}" of tenant ${example.tenantId}; deploy or fix it on every node, or cancel the timers. ` +
    `Each is retried for ${hours} hours.`;
  return [{ code: 'timers-retrying', message }];
}
