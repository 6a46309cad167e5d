import { isNatural, isWellFormed, ok, type Result, utf8Length } from '@kimberlite/base';
import type { Cancel, Publish, Schedule, Send } from '../commands/command.ts';
import type { KernelError } from '../commands/error.ts';
import { everyMsMin, labelBytesMax, ttlMsMax } from '../limits/limits.ts';
import { isJsonValue } from '../values/canonical-json.ts';
import { parseIsoTimestamp } from '../values/text-forms.ts';
import type { Given } from './validate-row-command.ts';
import { checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

// Messages and timers. They need protocol version 2.

/** Checks the name of a topic, an inbox or a timer. */
export function checkLabel(value: unknown, path: string): Result<string, KernelError> {
  const isLabel =
    typeof value === 'string' && value !== '' && isWellFormed(value) && utf8Length(value) <= labelBytesMax;
  return isLabel ? ok(value) : invalid(path, ['idempotencyId', labelBytesMax, value]);
}

export function checkDelivery(
  type: 'Publish' | 'Send' | 'Cancel',
  value: Unknowns,
  given: Given,
): Result<Publish | Send | Cancel, KernelError> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const field = type === 'Publish' ? 'topic' : type === 'Send' ? 'inbox' : 'timer';
  const label = checkLabel(value[field], field);
  if (!label.ok) return label;
  const common = { tenantId: tenantId.value, ...given };
  if (type === 'Cancel') return ok({ type, timer: label.value, ...common });
  const { message } = value;
  if (!isJsonValue(message)) return invalid('message', ['notJson']);
  return ok(
    type === 'Send'
      ? { type, inbox: label.value, message, ...common }
      : { type, topic: label.value, message, ...common },
  );
}

type Timing = { -readonly [K in 'timer' | 'at' | 'afterMs' | 'everyMs' | 'ifNotExists']?: Schedule[K] } & {
  timer: string;
};

/**
 * The earliest accepted `at`: the year 1973 in microseconds. A time given in milliseconds or seconds by mistake is far
 * below it, and would fire at once.
 */
export const atMin = 100_000_000_000_000;

/** Checks the members of a Schedule other than its transaction. */
export function checkTiming(value: Unknowns): Result<Timing, KernelError> {
  const timer = checkLabel(value['timer'], 'timer');
  if (!timer.ok) return timer;
  const timing: Timing = { timer: timer.value };
  for (const [name, least] of [
    ['afterMs', 0],
    ['everyMs', everyMsMin],
  ] as const) {
    if (value[name] === undefined) continue;
    const ms = checkWhole(value[name], name, least, ttlMsMax);
    if (!ms.ok) return ms;
    timing[name] = ms.value;
  }
  const { at, afterMs, everyMs, ifNotExists = false } = value;
  if (typeof ifNotExists !== 'boolean') return invalid('ifNotExists', ['flag', ifNotExists]);
  if (ifNotExists) timing.ifNotExists = true;
  if (at === undefined ? (afterMs ?? everyMs) === undefined : afterMs !== undefined) {
    return invalid('at', ['rule', 'specify either at or afterMs, or everyMs with at most one of them']);
  }
  if (at === undefined) return ok(timing);
  const atUs = typeof at === 'string' ? parseIsoTimestamp(at) : at;
  if (isNatural(atUs) && atUs >= atMin) return ok({ at: atUs, ...timing });
  return invalid('at', ['rule', 'must be an ISO 8601 time with a zone, or microseconds since 1970, after 1973']);
}
