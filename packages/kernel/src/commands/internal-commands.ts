import { ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { InternalCommand, LoggedCommand } from '../command.ts';
import type { KernelError } from '../error.ts';
import { invalid } from '../validation/validate-value.ts';

// The commands that the cluster gives itself. `validate` is for clients and does not know them.

export const isInternal = (command: LoggedCommand): command is InternalCommand =>
  command.type === 'TimerFired' || command.type === 'ContinueWork';

/** Parses an internal command from the log. Accepts a value of any type. */
export function readInternal(value: unknown): Result<InternalCommand, KernelError> {
  const type = isRecord(value) ? value['type'] : undefined;
  if (type === 'TimerFired' || type === 'ContinueWork') return ok({ type });
  return invalid('type', ['notInternal']);
}
