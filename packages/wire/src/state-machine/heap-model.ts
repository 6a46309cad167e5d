import type { Checksum } from '@kimberlite/base';
import { heapGrowthBytes, keepsSize, type KernelState, pendingHeapBytes } from '@kimberlite/kernel';
import type { AdmittedCommands } from './admitted-commands.ts';
import { readCommands } from '../client/commands.ts';

/** What the commands of one request may add to the heap. */
export interface RequestGrowth {
  /** A high estimate for each command; 0 for one that cannot add anything. */
  readonly bytes: readonly number[];
  /** Checks against the stored rows that the command at this index enlarges no table. Slower than `bytes`. */
  readonly keepsSize: (index: number) => boolean;
}

/** What admission control needs to know about a state machine's memory. None of it is replicated. */
export interface HeapModel<State> {
  /** The bytes that count against the state's budget, and that budget. */
  readonly budget: (state: State) => { readonly usedBytes: number; readonly budgetBytes: number };
  /** Heap that the state will take without any further write. Takes milliseconds. */
  readonly pendingBytes: (state: State) => number;
  /** Changes when the state starts a build, which raises `pendingBytes`. */
  readonly newestBuild: (state: State) => string | undefined;
  readonly growth: (state: State, request: { readonly body: Uint8Array; readonly checksum: Checksum }) => RequestGrowth;
  /** Frees caches, so that a measurement of the heap does not count them. */
  readonly dropCaches: () => void;
}

export const kernelHeapModel = (admitted: AdmittedCommands): HeapModel<KernelState> => ({
  budget: (state) => state,
  pendingBytes: pendingHeapBytes,
  newestBuild: ({ work }) => (work.size === 0 ? undefined : work.descend().key),
  growth: (state, { body, checksum }) => {
    let commands = admitted.peek(checksum);
    if (commands === undefined) {
      const read = readCommands(body);
      commands = read.ok ? read.value.commands : [];
    }
    return {
      bytes: commands.map((command) => heapGrowthBytes(state, command)),
      keepsSize: (index) => commands[index] !== undefined && keepsSize(state, commands[index]),
    };
  },
  dropCaches: () => admitted.clear(),
});
