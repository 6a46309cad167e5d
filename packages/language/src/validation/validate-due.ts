import { ok, type Result } from '@kimberlite/base';
import type { Schedule } from '../commands/command.ts';
import type { FailedRun, HoldWork, RetryTimer, SkipTimer } from '../commands/due-commands.ts';
import type { KernelError } from '../commands/error.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkLabel } from './validate-delivery.ts';
import type { Given } from './validate-row-command.ts';
import { checkMembers, checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

// Failed timers and holds. They need protocol version 6.

type Checked<T> = Result<T, KernelError>;
type TimerPast = Pick<Schedule, 'origin' | 'scheduledAt' | 'failed'>;

const checkTime = (value: unknown, path: string): Checked<number> =>
  checkWhole(value, path, 0, Number.MAX_SAFE_INTEGER);

export function checkRetryTimer(value: Unknowns, given: Given): Checked<RetryTimer> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const timer = checkLabel(value['timer'], 'timer');
  return timer.ok ? ok({ type: 'RetryTimer', tenantId: tenantId.value, timer: timer.value, ...given }) : timer;
}

export function checkSkipTimer(value: Unknowns, given: Given): Checked<SkipTimer> {
  const named = checkRetryTimer(value, given);
  if (!named.ok) return named;
  const dueAt = checkTime(value['dueAt'], 'dueAt');
  if (!dueAt.ok) return dueAt;
  const skip: SkipTimer = { ...named.value, type: 'SkipTimer', dueAt: dueAt.value };
  if (value['nextAt'] === undefined) return ok(skip);
  const nextAt = checkTime(value['nextAt'], 'nextAt');
  if (!nextAt.ok) return nextAt;
  return nextAt.value > dueAt.value
    ? ok({ nextAt: nextAt.value, ...skip })
    : invalid('nextAt', ['rule', 'must be after dueAt']);
}

export function checkHoldWork(value: Unknowns, given: Given): Checked<HoldWork> {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const { held } = value;
  if (typeof held !== 'boolean') return invalid('held', ['flag', held]);
  return ok({ type: 'HoldWork', tenantId: tenantId.value, held, ...given });
}

function checkFailedRun(value: unknown): Checked<FailedRun> {
  if (!isRecord(value)) return invalid('failed', ['rule', 'must be an object with dueAt and error']);
  const known = checkMembers(value, 'failed', ['dueAt', 'error', 'part']);
  if (!known.ok) return known;
  const dueAt = checkTime(value['dueAt'], 'failed.dueAt');
  if (!dueAt.ok) return dueAt;
  const error = checkLabel(value['error'], 'failed.error');
  if (!error.ok) return error;
  const run = { dueAt: dueAt.value, error: error.value };
  if (value['part'] === undefined) return ok(run);
  const part = checkLabel(value['part'], 'failed.part');
  return part.ok ? ok({ ...run, part: part.value }) : part;
}

const pastChecks = [
  ['origin', checkLabel],
  ['scheduledAt', checkTime],
  ['failed', checkFailedRun],
] as const;

/** Checks the members of a Schedule that say where its timer comes from. */
export function checkTimerPast(value: Unknowns): Checked<TimerPast> {
  const past: TimerPast = {};
  for (const [name, check] of pastChecks) {
    if (value[name] === undefined) continue;
    const checked = check(value[name], name);
    if (!checked.ok) return checked;
    Object.assign(past, { [name]: checked.value });
  }
  return ok(past);
}
