import type { ClientCommand, KernelState, Outcome } from '@kimberlite/kernel';
import type { Checker, CheckerName, World } from './checker.ts';
import type { LedgerView } from './ledger.ts';
import type { Readable } from './reference.ts';

export interface Model<Value> {
  readonly name: CheckerName;
  readonly initial: Value;
  /** Returns the same value if the command does not concern the model. */
  readonly apply: (value: Value, command: ClientCommand, outcome: Outcome) => Value;
  readonly compare: (value: Value, state: KernelState, replica: number) => void;
}

/**
 * Runs a model over the executed requests. Whenever a replica executes a request that changed the model, compares the
 * replica's state with the model.
 */
export function followModel<Value>(
  { flips }: Pick<World, 'flips'>,
  ledger: LedgerView,
  readable: Readable,
  { name, initial, apply, compare }: Model<Value>,
): Checker {
  const byPosition = new Map<number, Value>();
  let latest = initial;
  ledger.onEntry(({ commands, outcomes, positionAfter }) => {
    const before = latest;
    // The cast is safe: an invalid command is rejected, so a model reads no more than its type.
    for (const [i, outcome] of outcomes.entries())
      latest = apply(latest, (commands[i] ?? {}) as ClientCommand, outcome);
    if (latest !== before) byPosition.set(positionAfter, latest);
  });
  return {
    name,
    executed: ({ replica, applied: { state } }) => {
      const value = byPosition.get(state.position);
      if (value !== undefined && !flips.has(replica)) compare(value, readable(state), replica);
    },
  };
}
