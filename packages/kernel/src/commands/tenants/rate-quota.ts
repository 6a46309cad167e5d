import { assert } from '@kimberlite/base';
import type { KernelError, LoggedCommand } from '@kimberlite/language';
import { clientRateReserve, quotaMarkShare, rateAlertSeconds } from '@kimberlite/language';
import { commandDefinitions } from '@kimberlite/language/commands';
import { Digest, tenantKey } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { windowTenant } from '../../draft/idempotency.ts';
import { rateExceeded } from '../../rejections/reject-quota.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { tenantPlain } from '../../state/entry-digest.ts';
import type { Rate } from '../../state/state.ts';
import { commandWeight } from './command-weight.ts';
import { emitQuotaAlert } from './quota-alerts.ts';

// Limits a tenant's commands per second. Seconds come from op timestamps and the count is replicated state, so every
// replica reaches the same result whenever it applies them.
//
// For example, if a tenant has used its quota 400 ms into a second, its next command is rejected and told to wait for
// 600 ms.

const second = (timestampUs: number): number => Math.floor(timestampUs / 1_000_000);

/** The rate quota that applies to the command, or null. */
const rateOf = (draft: Draft, command: LoggedCommand): Rate | null =>
  commandDefinitions[command.type].isRateLimited ? (draft.tenant(windowTenant(command))?.rate ?? null) : null;

const countedNow = (rate: Rate, timestampUs: number): number =>
  rate.second === second(timestampUs) ? rate.commands : 0;

/**
 * The rejection if the tenant has used up this second's rate quota. Only the start is checked, so a transaction's
 * writes may exceed the quota.
 */
export function rateProblem(draft: Draft, command: LoggedCommand): KernelError | undefined {
  const rate = rateOf(draft, command);
  if (rate === null) return undefined;
  const leftUs = waitUs(rate, draft.timestamp);
  return leftUs === 0 ? undefined : rateExceeded(rate.commandsPerSecond, Math.ceil(leftUs / 1_000));
}

const waitUs = (rate: Rate, timestampUs: number): number =>
  countedNow(rate, timestampUs) < rate.commandsPerSecond ? 0 : (second(timestampUs) + 1) * 1_000_000 - timestampUs;

/** Microseconds until the tenant's rate quota admits a command; 0 if it does now. */
export function rateWaitUs(draft: Draft, tenantId: number): number {
  const rate = draft.tenant(tenantId)?.rate ?? null;
  return rate === null ? 0 : waitUs(rate, draft.timestamp);
}

/**
 * Microseconds until the rate quota admits a timer, from protocol version 3. A backlog of timers would use up each
 * second's quota at its start and lock the tenant's clients out. So timers that were due before the current second may
 * not use the last part of the quota until late in the second.
 */
export function timerWaitUs(draft: Draft, tenantId: number, dueAt: number): number {
  const rate = draft.tenant(tenantId)?.rate ?? null;
  if (rate === null) return 0;
  const { timestamp } = draft;
  const quotaWaitUs = waitUs(rate, timestamp);
  if (quotaWaitUs > 0 || second(dueAt) === second(timestamp)) return quotaWaitUs;
  const left = rate.commandsPerSecond - countedNow(rate, timestamp);
  if (left > rate.commandsPerSecond * clientRateReserve.share) return 0;
  return Math.max(0, clientRateReserve.forUs - (timestamp % 1_000_000));
}

const entity = new Digest();

/** Counts a command that took effect. A rejected command changes nothing, including this count. */
export function countCommand(draft: Draft, command: LoggedCommand): void {
  const rate = rateOf(draft, command);
  if (rate === null) return;
  const tenant = draft.ownTenant(windowTenant(command));
  const before = countedNow(rate, draft.timestamp);
  const commands = before + commandWeight(command, draft.context.result);
  const now = second(draft.timestamp);
  const mark = rate.commandsPerSecond * quotaMarkShare;
  const shouldAlert = before < mark && commands >= mark && now - rate.alertedSecond >= rateAlertSeconds;
  const key = tenantKey(tenant.tenantId);
  const bytes = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  draft.digest.subtract(entity);
  tenant.rate = { ...rate, second: now, commands, alertedSecond: shouldAlert ? now : rate.alertedSecond };
  const bytesNow = digestEntity(entity, part.tenant, key, tenantPlain(tenant));
  draft.digest.add(entity);
  assert(bytes === bytesNow, 'updating the rate counter does not change the size of the tenant');
  if (!shouldAlert) return;
  const of = `${commands} of its ${rate.commandsPerSecond} commands per second`;
  emitQuotaAlert(
    draft,
    draft.session,
    tenant.tenantId,
    `tenant ${tenant.tenantId} has used ${of} (reported at most once a minute)`,
  );
}
