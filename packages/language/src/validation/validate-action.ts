import { ok, type Result, utf8Length } from '@kimberlite/base';
import type { ActionCaller, CancelAction, RetryAction, StartAction } from '../commands/action-commands.ts';
import {
  actionAttemptsMax,
  actionBackoffMsMax,
  actionInputBytesMax,
  actionTextLengthMax,
} from '../limits/action-limits.ts';
import type { KernelError } from '../commands/error.ts';
import { isRecord } from '../values/canonical-json.ts';
import { checkInvoke, isText } from './validate-call.ts';
import { checkLabel, checkTiming } from './validate-delivery.ts';
import type { Given } from './validate-row-command.ts';
import { checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

// Started actions. They need protocol version 4.

type Checked<T> = Result<T, KernelError>;
type Start = { -readonly [K in keyof StartAction]: StartAction[K] };

export const isActionText = (value: unknown): value is string => isText(value) && value.length <= actionTextLengthMax;

const textRule = `text of at most ${actionTextLengthMax} characters`;

function checkCaller(value: unknown): Checked<ActionCaller> {
  const { id, role, issuer = null } = isRecord(value) ? value : ({} as Unknowns);
  if (isActionText(id) && isActionText(role) && (issuer === null || isActionText(issuer)))
    return ok({ id, role, issuer });
  return invalid('caller', ['rule', `must have id, role and optionally issuer, each as ${textRule}`]);
}

const optionChecks: Readonly<Record<string, (value: unknown, path: string) => Checked<unknown>>> = {
  runId: checkLabel,
  attempts: (value, path) => checkWhole(value, path, 1, actionAttemptsMax),
  backoffMs: (value, path) => checkWhole(value, path, 1, actionBackoffMsMax),
  caller: checkCaller,
  error: (value, path) => (isActionText(value) ? ok(value) : invalid(path, ['rule', `must be ${textRule}`])),
};

export function checkStartAction(value: Unknowns, given: Given): Checked<StartAction> {
  const call = checkInvoke({ ...value, ...given }, given);
  if (!call.ok) return call;
  const bytes = utf8Length(call.value.input);
  if (bytes > actionInputBytesMax) {
    const rule = `is ${bytes} bytes as JSON, over the limit of ${actionInputBytesMax}; store the data in rows and pass their keys`;
    return invalid('input', ['rule', rule]);
  }
  const start: Start = { ...call.value, type: 'StartAction' };
  for (const [name, check] of Object.entries(optionChecks)) {
    if (value[name] === undefined) continue;
    const checked = check(value[name], name);
    if (!checked.ok) return checked;
    Object.assign(start, { [name]: checked.value });
  }
  const { at, afterMs } = value;
  if (at === undefined && afterMs === undefined) return ok(start);
  if (at !== undefined && afterMs !== undefined) return invalid('at', ['rule', 'excludes afterMs']);
  const timing = checkTiming({ timer: start.name, at, afterMs });
  if (!timing.ok) return timing;
  const { timer: _, ...due } = timing.value;
  return ok(Object.assign(start, due));
}

export function checkRunCommand(
  type: 'RetryAction' | 'CancelAction',
  value: Unknowns,
  given: Given,
): Checked<RetryAction | CancelAction> {
  const tenantId = checkTenantId(given.tenantId ?? value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const runId = checkLabel(value['runId'], 'runId');
  return runId.ok ? ok({ type, tenantId: tenantId.value, runId: runId.value, ...given }) : runId;
}
