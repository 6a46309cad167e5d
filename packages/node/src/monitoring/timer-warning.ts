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

/**
 * The application's timers that are queued for a retry because their mutation was missing or terminated. Null if there
 * are none, if the replica has not loaded its state, or while their data is being fetched.
 */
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
interface Sum {
  count: number;
  tenantId: number;
}

type Sums = Readonly<Record<'failed' | 'retrying' | 'held', Sum>>;

/**
 * With at least `tenantsMin` tenants, the result of a scan is cached for `forMs`, because every status request reads
 * these warnings.
 */
const reuse = { tenantsMin: 100, forMs: 1000 } as const;
const lastScans = new WeakMap<Parts['host'], { readonly atMs: number; readonly sums: Sums }>();

const noSum = (): Sum => ({ count: 0, tenantId: 0 });

function add(sum: Sum, { tenantId }: TenantState, count: number): void {
  sum.count += count;
  if (count > 0) sum.tenantId ||= tenantId;
}

function sumsOf({ machineName, host }: Parts): Sums {
  const last = lastScans.get(host);
  if (last !== undefined && performance.now() - last.atMs < reuse.forMs) return last.sums;
  const replica = host.inspect();
  const sums = { failed: noSum(), retrying: noSum(), held: noSum() };
  if (machineName !== undefined || replica?.execution.stateLoaded !== true) return sums;
  const { tenants } = replica.state as KernelState;
  for (const at = tenants.ascend(); at.key !== undefined; at.next()) {
    const tenant = at.value;
    if (isAway(tenant)) continue;
    add(sums.failed, tenant, tenant.failedTimers);
    add(sums.retrying, tenant, tenant.retryingTimers);
    add(sums.held, tenant, Number(tenant.heldAt !== null));
  }
  if (tenants.size >= reuse.tenantsMin) lastScans.set(host, { atMs: performance.now(), sums });
  return sums;
}

export const countFailedTimers = (parts: Parts): number => sumsOf(parts).failed.count;
export const countRetryingTimers = (parts: Parts): number =>
  (queuedTimersOf(parts)?.count ?? 0) + sumsOf(parts).retrying.count;

const timersWait = (count: number): string => (count === 1 ? '1 timer waits' : `${count} timers wait`);

function retryingMessage(queued: RetryingTimers | null, backingOff: Sum): string | null {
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

function failedMessage({ count, tenantId }: Sum): string | null {
  if (count === 0) return null;
  return (
    `${count === 1 ? '1 timer has' : `${count} timers have`} failed; see lastError and input in $timers, starting with tenant ${tenantId}. ` +
    'Fix the cause and run `kimberlite work retry --all` within a week, or run `kimberlite work discard --all`.'
  );
}

function heldMessage({ count, tenantId }: Sum): string | null {
  if (count === 0) return null;
  return (
    `the timers and started actions of ${count === 1 ? `tenant ${tenantId}` : `${count} tenants`} are held; ` +
    'see `kimberlite work list`, and end the hold with `kimberlite work release`.'
  );
}

/**
 * Warnings about failed, retrying and held work. They follow from replicated state, so every node reports them, also
 * after a failover or a restart.
 */
export function timerWarnings(parts: Parts): readonly StatusWarning[] {
  const { failed, retrying, held } = sumsOf(parts);
  return [
    { code: 'timers-retrying', message: retryingMessage(queuedTimersOf(parts), retrying) },
    { code: 'timers-failed', message: failedMessage(failed) },
    { code: 'work-held', message: heldMessage(held) },
  ].flatMap(({ code, message }) => (message === null ? [] : [{ code, message }]));
}
