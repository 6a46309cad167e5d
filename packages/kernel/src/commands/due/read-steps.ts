import { isInForce, isNatural } from '@kimberlite/base';
import type { ActionStep, AdvanceActions } from '@kimberlite/language';
import { isActionText, type Unknowns } from '@kimberlite/language/validation';
import { isRecord } from '@kimberlite/language/values';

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
export function readAdvanceActions({ tenantId, steps }: Unknowns, version: number): AdvanceActions | null {
  const isValid = isInForce('actions', version) && isNatural(tenantId) && Array.isArray(steps) && steps.every(isStep);
  return isValid ? { type: 'AdvanceActions', tenantId, steps } : null;
}
