import { isNatural, ok, type Result } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import type { CommandOf, InternalCommand } from '../command.ts';
import type { KernelError } from '../error.ts';
import { invalid, type Unknowns } from '../validation/validate-value.ts';

// The commands that the primary issues. `validate` is for clients and rejects them.

type InternalType = InternalCommand['type'];

const readers: { readonly [Type in InternalType]: (value: Unknowns) => CommandOf<Type> | null } = {
  TimerFired: () => ({ type: 'TimerFired' }),
  ContinueWork: () => ({ type: 'ContinueWork' }),
  ReclaimHistory: ({ limitBytes }) => (isNatural(limitBytes) ? { type: 'ReclaimHistory', limitBytes } : null),
};

const isInternalType = (type: unknown): type is InternalType =>
  typeof type === 'string' && Object.hasOwn(readers, type);

/** Parses an internal command from the log. Accepts a value of any type. */
export function readInternal(value: unknown): Result<InternalCommand, KernelError> {
  const command = isRecord(value) && isInternalType(value['type']) ? readers[value['type']](value) : null;
  return command === null ? invalid('type', ['notInternal']) : ok(command);
}
