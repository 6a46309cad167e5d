import type { Checksum } from '@kimberlite/base';
import {
  budgetGrowthBytes,
  budgetUseBytes,
  type ClientCommand,
  hasReclaimableHistory,
  heapGrowthBytes,
  keepsSize,
  type KernelState,
  pendingBudgetBytes,
  type TransactionPart,
} from '@kimberlite/kernel';
import { encodeCommands } from '@kimberlite/wire/internal';
import type { AdmittedCommands } from './admitted-commands.ts';

/** What the commands of one request may add to the heap, or to the budget in use. */
export interface RequestGrowth {
  /** A high estimate for each command; 0 for one that cannot add anything. */
  readonly bytes: readonly number[];
  /** Checks against the stored rows that the command at this index enlarges no table. Slower than `bytes`. */
  readonly keepsSize: (index: number) => boolean;
  /** Whether the command at this index calls a mutation, whose growth is known only once it has run. */
  readonly isCall?: (index: number) => boolean;
}

type Growth<State> = (
  state: State,
  request: { readonly body: Uint8Array; readonly checksum: Checksum },
  /** Whether growth is stopped, which justifies a slower and more exact estimate. */
  isFull?: boolean,
) => RequestGrowth;

/** What admission control needs to know about a state machine's memory. None of it is replicated. */
export interface HeapModel<State> {
  /** The budget in use, including the part that can be reclaimed, and the budget. */
  readonly budget: (state: State) => { readonly usedBytes: number; readonly budgetBytes: number };
  /**
   * The heap bytes that the state will still add without any further write, as unfinished builds complete. Computing it
   * takes milliseconds.
   */
  readonly pendingBytes: (state: State) => number;
  /** An estimate of the budget that unfinished builds will still take. */
  readonly pendingBudgetBytes: (state: State) => number;
  /**
   * An id that changes when the state starts a background build, such as of an index. Cached results of `pendingBytes`
   * and `pendingBudgetBytes` are then too low.
   */
  readonly newestBuild: (state: State) => string | undefined;
  /** What a request may add to the heap. */
  readonly growth: Growth<State>;
  /** What a request may add to the budget in use. */
  readonly budgetGrowth: Growth<State>;
  /** Whether a request has a command that can write many rows. */
  readonly hasBulkWrite?: (request: Parameters<Growth<State>>[1]) => boolean;
  /**
   * A system command that lowers the budget in use to `limitBytes` without losing rows. Null if nothing can be freed.
   */
  readonly reclaim?: (state: State, limitBytes: number) => Uint8Array | null;
  /** Frees caches, so that a measurement of the heap does not count them. */
  readonly dropCaches: () => void;
  /** Advice for the operator on making the state smaller. @default advice for tables */
  readonly shrinkAdvice?: string;
}

function isBulkWrite(command: ClientCommand | TransactionPart): boolean {
  if (command.type === 'Transaction') return command.commands.some(isBulkWrite);
  return command.type === 'InsertMany' || command.type === 'UpdateWhere' || command.type === 'DeleteWhere';
}

export function kernelHeapModel(admitted: AdmittedCommands): HeapModel<KernelState> {
  const growthBy =
    (estimate: (state: KernelState, command: ClientCommand, sentBytes: number) => number): Growth<KernelState> =>
    (state, request) => {
      const { commands, bytes } = admitted.contentOf(request);
      const sentBytes = bytes / commands.length;
      return {
        bytes: commands.map((command) => estimate(state, command, sentBytes)),
        keepsSize: (index) => commands[index] !== undefined && keepsSize(state, commands[index]),
        isCall: (index) => commands[index]?.type === 'Invoke',
      };
    };
  return {
    budget: (state) => ({ usedBytes: budgetUseBytes(state), budgetBytes: state.budgetBytes }),
    pendingBytes: () => 0,
    pendingBudgetBytes,
    newestBuild: ({ work }) => (work.size === 0 ? undefined : work.descend().key),
    growth: growthBy(heapGrowthBytes),
    budgetGrowth: growthBy(budgetGrowthBytes),
    hasBulkWrite: (request) => admitted.contentOf(request).commands.some(isBulkWrite),
    reclaim: (state, limitBytes) =>
      hasReclaimableHistory(state) ? encodeCommands([{ type: 'ReclaimHistory', limitBytes }]) : null,
    dropCaches: () => admitted.clear(),
  };
}
