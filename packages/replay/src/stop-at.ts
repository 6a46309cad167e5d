import { commandsPerRequestMax } from '@kimberlite/base';
import type { Applied, StateMachine } from '@kimberlite/vsr';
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
      const applyFirst = (count: number): Applied<S> => {
        const body = cutCommands(request.body, count);
        return machine.apply(state, body === null ? request : { ...request, body });
      };
      const applied = applyFirst(left);
      if (machine.position(applied.state) <= position) return applied;
      // The result is past `position`, so some command advanced the position by more than one. Binary-search for the
      // fewest commands that reach `position`.
      let [low, high] = [1, commandsPerRequestMax];
      while (low < high) {
        const middle = (low + high) >> 1;
        if (machine.position(applyFirst(middle).state) < position) low = middle + 1;
        else high = middle;
      }
      return applyFirst(low);
    },
  };
}
