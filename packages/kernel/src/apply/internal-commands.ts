import { features, isNatural, ok, type Result } from '@kimberlite/base';
import type {
  ActionStep,
  AdvanceActions,
  CommandOf,
  InternalCommand,
  KernelError,
  TimerFired,
  TimerRun,
} from '@kimberlite/language';
import { invalid, isActionText, type Unknowns, validateInVersion } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';
import { rulesIn } from '../versions/rules.ts';

// The commands that the primary issues. `validate` is for clients and rejects them.

type InternalType = InternalCommand['type'];

function readTimerRun(value: unknown, version: number): TimerRun | null {
  if (!isRecord(value)) return null;
  const { timer, scheduledAt, dueAt, nextAt, missed } = value;
  const transaction = validateInVersion(value['transaction'], Math.max(version, features.functions));
  if (!transaction.ok || transaction.value.type !== 'Transaction' || typeof timer !== 'string') return null;
  if (!isNatural(scheduledAt) || !isNatural(dueAt) || !(nextAt === null || isNatural(nextAt))) return null;
  const run = {
    timer,
    scheduledAt,
    dueAt,
    transaction: transaction.value,
    nextAt,
    ...(value['run'] instanceof Uint8Array && { run: value['run'] }),
    ...(isNatural(missed) && { missed }),
    ...(value['retriesFailure'] === true && rulesIn(version).keepsFailedTimers && { retriesFailure: true as const }),
  };
  return value['isTerminated'] === true ? { isTerminated: true, ...run } : run;
}

function readTimerFired({ runs, isGrowthStopped, postponesFirst }: Unknowns, version: number): TimerFired | null {
  if (postponesFirst === true && rulesIn(version).postponesDueWork) return { type: 'TimerFired', postponesFirst };
  const fired: TimerFired = {
    type: 'TimerFired',
    ...(isGrowthStopped === true && rulesIn(version).mayStopTimerGrowth && { isGrowthStopped }),
  };
  if (!Array.isArray(runs)) return fired;
  const read = runs.map((run) => readTimerRun(run, version));
  return read.every((run) => run !== null) ? { ...fired, runs: read } : null;
}

const readers: { readonly [Type in InternalType]: (value: Unknowns, version: number) => CommandOf<Type> | null } = {
  TimerFired: readTimerFired,
  AdvanceActions: readAdvanceActions,
  ContinueWork: () => ({ type: 'ContinueWork' }),
  ReclaimHistory: ({ limitBytes }) => (isNatural(limitBytes) ? { type: 'ReclaimHistory', limitBytes } : null),
};

const isInternalType = (type: unknown): type is InternalType =>
  typeof type === 'string' && Object.hasOwn(readers, type);

/** Parses an internal command from the log, by the protocol version in force. Accepts a value of any type. */
export function readInternal(
  value: unknown,
  version: number = features.functions,
): Result<InternalCommand, KernelError> {
  const command = isRecord(value) && isInternalType(value['type']) ? readers[value['type']](value, version) : null;
  return command === null ? invalid('type', ['notInternal']) : ok(command);
}

function isEvent({ type, holder, message }: Unknowns): boolean {
  if (type === 'lease') return isActionText(holder);
  return type === 'failed' ? isActionText(message) : type === 'ok' || type === 'notRun';
}

const isStep = (step: unknown): step is ActionStep =>
  isRecord(step) &&
  isActionText(step['runId']) &&
  isNatural(step['version']) &&
  isRecord(step['event']) &&
  isEvent(step['event']);

/** Parses the command from the log. Null if it is malformed. */
function readAdvanceActions({ tenantId, steps }: Unknowns, version: number): AdvanceActions | null {
  const isValid = rulesIn(version).hasActions && isNatural(tenantId) && Array.isArray(steps) && steps.every(isStep);
  return isValid ? { type: 'AdvanceActions', tenantId, steps } : null;
}
