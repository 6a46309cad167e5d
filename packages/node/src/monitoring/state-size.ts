import { effectiveBudgetBytes, type KernelState, reclaimableBytes } from '@kimberlite/kernel';
import { type MachineState, stateSizeMax } from '@kimberlite/machine/runtime';
import type { NodeParts } from './node-parts.ts';

export interface StateSize {
  readonly usedBytes: number;
  /**
   * Bytes that the cluster can free by itself, such as history. They are apart from `usedBytes`, because they may fill
   * the whole budget of a healthy cluster.
   */
  readonly reclaimableBytes: number;
  readonly budgetBytes: number;
}

const ofKernel = (state: KernelState, version: number): StateSize => ({
  usedBytes: state.usedBytes,
  reclaimableBytes: reclaimableBytes(state),
  budgetBytes: effectiveBudgetBytes({ accounting: state.accounting, budgetBytes: state.budgetBytes, version }),
});

const ofMachine = ({ installed }: MachineState): StateSize => ({
  usedBytes: installed?.held.size ?? 0,
  reclaimableBytes: 0,
  budgetBytes: stateSizeMax,
});

/** Returns null until the replica has loaded its state. */
export function stateSize({ machineName, host }: Pick<NodeParts, 'machineName' | 'host'>): StateSize | null {
  const replica = host.inspect();
  if (replica === undefined || !replica.execution.stateLoaded) return null;
  // The kind of state machine decides the type of the state.
  const { state } = replica;
  return machineName === undefined
    ? ofKernel(state as KernelState, replica.versions.inForce)
    : ofMachine(state as MachineState);
}
