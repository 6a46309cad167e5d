import type { KernelStateMachine } from '@kimberlite/adapter';
import type { KernelState } from '@kimberlite/kernel';
import { nodeHasher as hasher } from '@kimberlite/node';

/**
 * The name of the root segment of a state that is wholly in memory. It depends on every byte of the catalog and the
 * data.
 */
export function rootOf(machine: KernelStateMachine, state: KernelState): string {
  const source = {
    read: (name: string): never => {
      throw new Error(`segment ${name} was never stored`);
    },
  };
  const steps = machine.segmented({ source, hasher, cacheBytes: Number.MAX_SAFE_INTEGER }).store(state);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value.root;
  }
}
