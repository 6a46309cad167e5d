import { createKernelStateMachine } from '@kimberlite/adapter';
import { createCustomStateMachine, WrongMachineError } from '@kimberlite/machine/runtime';
import { type LoadedMachine, nodeDecodeText, requireMachine, StartError } from '@kimberlite/node';
import { fail } from '@kimberlite/tooling';
import type { StateMachine } from '@kimberlite/vsr';

/** Fails unless the data directory belongs to this machine. */
export function expectMachine(directory: string, machine: LoadedMachine | null): void {
  try {
    requireMachine(directory, machine?.machine.name ?? null);
  } catch (error) {
    throw error instanceof StartError ? fail('WrongMachine', error.message) : error;
  }
}

/** The state machine to replay with. */
export const stateMachineOf = (machine: LoadedMachine | null): StateMachine<unknown> =>
  (machine === null
    ? createKernelStateMachine({ decodeText: nodeDecodeText })
    : createCustomStateMachine(machine)) as StateMachine<unknown>;

/** The fix for a replay that does not reproduce the cluster's state. */
export const useOriginalCode =
  'Use the module, its imports, zod and Node as the cluster ran them. `restore` and `fork` can skip the check with --unchecked.';

/** Rethrows an error of a replay, as a failure of the command if the module lacks a version that the data needs. */
export function explainWrongMachine(error: unknown): never {
  throw error instanceof WrongMachineError ? fail('WrongMachine', error.message) : error;
}
