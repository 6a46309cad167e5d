import { SegmentUnavailable } from '@kimberlite/base';
import {
  isAway,
  type KernelState,
  type TenantState,
  type RetryingTimers,
  retryingTimers,
  timerRetries,
} from '@kimberlite/kernel';
import type { StatusWarning } from '@kimberlite/wire';
import type { NodeParts } from './node-parts.ts';

type Parts = Pick<NodeParts, 'machineName' | 'host'>;

const hours = timerRetries.forUs / 3_600_000_000;

/** Null if no timer waits for another try, until the replica has loaded its tables, and while it fetches the timers' segment. */
function queuedTimersOf({ machineName, host }: Parts): RetryingTimers | null {
  const replica = host.inspect();
  if (machineName !== undefined || replica?.execution.stateLoaded !== true) return null;
  try {
    return retryingTimers(replica.state as KernelState);
  } catch (error) {
    if (error instanceof SegmentUnavailable) return null;
    throw error;
  }
}

/** A sum over the tenants, and the first tenant that adds to it. */
function sumOf(
  { machineName, host }: Parts,
  countOf: (tenant: TenantState) => number,
): { count: number; tenantId: number } {
  const replica = host.inspect();
  const sum = { count: 0, tenantId: 0 };
  if (machineName !== undefined || replica?.execution.stateLoaded !== true) return sum;
  for (const at = (replica.state as KernelState).tenants.ascend(); at.key !== undefined; at.next()) {
    if (countOf(at.value) === 0 || isAway(at.value)) continue;
    sum.count += countOf(at.value);
    sum.tenantId ||= at.value.tenantId;
  }
  return sum;
}

const failedIn = (tenant: TenantState): number => tenant.failedTimers;
const retryingIn = (tenant: TenantState): number => tenant.retryingTimers;
const holdsIn = (tenant: TenantState): number => Number(tenant.heldAt !== null);

export const countFailedTimers = (parts: Parts): number => sumOf(parts, failedIn).count;
export const countRetryingTimers = (parts: Parts): number =>
  (queuedTimersOf(parts)?.count ?? 0) + sumOf(parts, retryingIn).count;

const timersWait = (count: number): string => (count === 1 ? '1 timer waits' : `${count} timers wait`);

function retryingMessage(parts: Parts): string | null {
  const [queued, backingOff] = [queuedTimersOf(parts), sumOf(parts, retryingIn)];
  const causes: string[] = [];
  if (queued !== null) {
    const { count, example } = queued;
    causes.push(
      `${timersWait(count)} for a mutation that is missing or was terminated, such as ` +
        `"${example.function}" of tenant ${example.tenantId}; deploy or fix it on every node, or cancel the timers.`,
    );
  }
  if (backingOff.count > 0)
    causes.push(
      `${timersWait(backingOff.count)} for another try after a failure; see lastError in $timers, starting with tenant ${backingOff.tenantId}.`,
    );
  return causes.length === 0 ? null : `${causes.join(' ')} Each is retried for ${hours} hours.`;
}

function failedMessage(parts: Parts): string | null {
  const { count, tenantId } = sumOf(parts, failedIn);
  if (count === 0) return null;
  return (
    `${count === 1 ? '1 timer has' : `${count} timers have`} failed; see lastError and input in $timers, starting with tenant ${tenantId}. ` +
    'Fix the cause and run `kimberlite work retry --all` within a week, or run `kimberlite work discard --all`.'
  );
}

function heldMessage(parts: Parts): string | null {
  const { count, tenantId } = sumOf(parts, holdsIn);
  if (count === 0) return null;
  return (
    `the timers and started actions of ${count === 1 ? `tenant ${tenantId}` : `${count} tenants`} are held; ` +
    'see `kimberlite work list`, and end the hold with `kimberlite work release`.'
  );
}

/** They follow from replicated state, so every node reports them, also after a failover or a restart. */
export const timerWarnings = (parts: Parts): readonly StatusWarning[] =>
  [
    { code: 'timers-retrying', message: retryingMessage(parts) },
    { code: 'timers-failed', message: failedMessage(parts) },
    { code: 'work-held', message: heldMessage(parts) },
  ].flatMap(({ code, message }) => (message === null ? [] : [{ code, message }]));
