import type { StateMachine } from '@kimberlite/vsr';
import { cutCommands } from '@kimberlite/wire';

/** The inclusive end of a replay: a position, or the last op at or before a time. */
export type Until =
  | { readonly type: 'position'; readonly position: number }
  /** Microseconds since 1970. */
  | { readonly type: 'timestamp'; readonly timestamp: number };

/** Wraps a state machine to ignore commands after `position`, which may fall in the middle of an op. */
export function stopAt<S>(machine: StateMachine<S>, position: number): StateMachine<S> {
  return {
    ...machine,
    apply: (state, request) => {
      const left = position - machine.position(state);
      if (left <= 0) return { state, reply: new Uint8Array(0), effects: [] };
      const body = cutCommands(request.body, left);
      return machine.apply(state, body === null ? request : { ...request, body });
    },
  };
}
