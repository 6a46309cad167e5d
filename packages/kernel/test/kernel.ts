import {
  applyBatch,
  type CommandInput,
  type Effect,
  initialState,
  type KernelError,
  type KernelState,
  type Outcome,
  query,
  restoreOutcome,
  type Row,
  type StoredOutcome,
  validateQuery,
} from '../src/index.ts';
import { accept, committed } from './arbitrary.ts';
import { Prepacked } from '../../language/src/packed/packed.ts';

/** An outcome as a replica reads it back from its idempotency window. */
export const asReadBack = (outcome: StoredOutcome): Outcome =>
  restoreOutcome(new Prepacked(outcome as never).value() as never);

/** A state with helpers to apply commands and run queries. */
export class Kernel {
  state: KernelState = initialState();
  timestamp = 1_000;
  version = 1;
  effects: readonly Effect[] = [];

  run(...inputs: readonly CommandInput[]): Outcome {
    const entries = committed(this.state, inputs.map(accept)).map((entry) => ({
      ...entry,
      timestamp: this.timestamp,
      version: this.version,
    }));
    const applied = applyBatch(this.state, entries);
    this.state = applied.state;
    this.effects = applied.effects[applied.effects.length - 1] ?? [];
    return applied.outcomes[applied.outcomes.length - 1] as Outcome;
  }

  /** Applies no-op commands until no build is left, and returns their number. */
  finishWork(): number {
    let commands = 0;
    for (; this.state.work.size > 0; commands++) this.run({ type: 'Compact' });
    return commands;
  }

  error(...inputs: readonly CommandInput[]): KernelError {
    const outcome = this.run(...inputs);
    if (outcome.ok) throw new Error('expected a rejection');
    return outcome.error;
  }

  ask(raw: Record<string, unknown>) {
    const asked = validateQuery(raw);
    return asked.ok ? query(this.state, asked.value) : asked;
  }

  /** Answers as for a Query in the log, whose work is bounded. */
  askInLog(raw: Record<string, unknown>, version: number) {
    const asked = validateQuery(raw);
    return asked.ok ? query({ ...this.state, version }, asked.value) : asked;
  }

  rows(raw: Record<string, unknown>): readonly Row[] {
    const answer = this.ask(raw);
    if (!answer.ok) throw new Error(answer.error.message);
    return answer.value.rows;
  }
}
