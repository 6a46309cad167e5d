import type { HeapModel } from '@kimberlite/adapter';
import { trialGrowth } from './apply-commands.ts';
import { type Call, readCalls } from './calls.ts';
import { type MachineState, type Program, sizeOfState } from './machine-state.ts';

// Estimates how much heap a command will add, which is not known exactly until `apply` has run. Rough figures suffice:
// the host's heap guard measures the real heap, and needs estimates only for requests in flight.

/** Heap bytes that a call may add apart from its input. */
const callHeapBytes = 256;
/** Heap bytes for each byte of JSON: small objects and short texts take several times their length. */
const heapPerInputByte = 8;
/** A checkpoint holds the state's JSON on the heap, at up to two bytes a character. */
const checkpointHeapPerSize = 2;
/** The heap guard caches the estimate for a checkpoint until the state's size has changed by this much. */
const pendingStepSize = 262_144;

const estimate = ({ inputStart, inputEnd }: Call): number => callHeapBytes + heapPerInputByte * (inputEnd - inputStart);

/** Lets the host refuse commands that enlarge the state while a heap is full. */
export function machineHeapModel(program: Program): HeapModel<MachineState> {
  const growth: HeapModel<MachineState>['growth'] = (state, { body }, isFull = false) => ({
    // While the heap is full, try each command, and count it as 0 bytes if it does not enlarge the state. Such commands
    // must be admitted, or the state could never shrink.
    bytes: (readCalls(body) ?? []).map((call) =>
      isFull && trialGrowth(program, state, call) <= 0 ? 0 : estimate(call),
    ),
    keepsSize: () => false,
  });
  return {
    // Report no storage budget. The budget limits table data, whereas a machine's state is on the heap.
    budget: (state) => ({ usedBytes: sizeOfState(state), budgetBytes: 0 }),
    pendingBytes: ({ installed }) =>
      installed?.held.encoded === null ? checkpointHeapPerSize * installed.held.size : 0,
    pendingBudgetBytes: () => 0,
    newestBuild: ({ installed }) => String(Math.floor((installed?.held.size ?? 0) / pendingStepSize)),
    growth,
    budgetGrowth: growth,
    dropCaches: () => {},
    shrinkAdvice: "send commands that remove data from the machine's state",
  };
}
