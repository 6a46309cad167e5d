import type { Model, Operation } from './linearizability.ts';

/** A row in the model: one value, or null if it is absent. */
export interface RegisterState {
  readonly value: string | null;
}

export type RegisterInput =
  | { readonly type: 'read' }
  /** Sets the value whether there is one or not. */
  | { readonly type: 'write'; readonly value: string }
  /** Succeeds only if the row is absent. */
  | { readonly type: 'insert'; readonly value: string }
  /** Succeeds only if the row exists. */
  | { readonly type: 'update'; readonly value: string }
  | { readonly type: 'delete' };

export type RegisterOutput =
  | { readonly type: 'value'; readonly value: string | null }
  | { readonly type: 'done' }
  /** Rejected by the state machine, because the row existed or was absent. */
  | { readonly type: 'rejected' };

function next(state: RegisterState, input: RegisterInput): { state: RegisterState; output: RegisterOutput } {
  const present = state.value !== null;
  switch (input.type) {
    case 'read':
      return { state, output: { type: 'value', value: state.value } };
    case 'write':
      return { state: { value: input.value }, output: { type: 'done' } };
    case 'insert':
      return present
        ? { state, output: { type: 'rejected' } }
        : { state: { value: input.value }, output: { type: 'done' } };
    case 'update':
      return present
        ? { state: { value: input.value }, output: { type: 'done' } }
        : { state, output: { type: 'rejected' } };
    case 'delete':
      return present ? { state: { value: null }, output: { type: 'done' } } : { state, output: { type: 'rejected' } };
  }
}

const sameOutput = (a: RegisterOutput, b: RegisterOutput): boolean =>
  a.type === b.type && (a.type !== 'value' || b.type !== 'value' || a.value === b.value);

/**
 * Returns the operations' inputs, with every value that no read returned replaced by one placeholder. Such values
 * cannot be told apart, so this shrinks the search without changing its verdict.
 */
function alike(operations: readonly Operation<RegisterInput, RegisterOutput>[]): readonly RegisterInput[] {
  const read = new Set<string>();
  for (const { returned } of operations) {
    const output = returned?.output;
    if (output?.type === 'value' && output.value !== null) read.add(output.value);
  }
  // Stands for every value that no read has found.
  let unread = '?';
  while (read.has(unread)) unread += '?';
  const known = new Map<string, RegisterInput>();
  const shared = (input: RegisterInput): RegisterInput => {
    const same = known.get(input.type);
    if (same === undefined) known.set(input.type, input);
    return same ?? input;
  };
  return operations.map(({ input }) => {
    if (!('value' in input)) return shared(input);
    return read.has(input.value) ? input : shared({ ...input, value: unread });
  });
}

/** One row under inserts, updates, upserts, deletes and gets. Unique written values reveal more violations. */
export const registerModel: Model<RegisterState, RegisterInput, RegisterOutput> = {
  initial: () => ({ value: null }),
  step: (state, input, output) => {
    const after = next(state, input);
    return output === null || sameOutput(after.output, output) ? after.state : null;
  },
  stateKey: (state) => (state.value === null ? '-' : `=${state.value}`),
  alike,
};
