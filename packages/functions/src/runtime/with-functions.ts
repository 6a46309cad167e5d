import type { KernelStateMachine } from '@kimberlite/adapter';
import { systemClient } from '@kimberlite/vsr';
import { queryStarter } from './queries/answer-query.ts';
import { Expansion } from './mutations/expansion.ts';
import { liveCalls } from './live/live-call.ts';
import type { FunctionRunner } from './runner/runner.ts';

/** Adds the runner's functions to the table kernel. Applying the log is unchanged, so replay needs no module. */
export function withFunctions(machine: KernelStateMachine, runner: FunctionRunner): KernelStateMachine {
  /** Whether timers left no time for the requests of their op. The requests then go first in the next. */
  let wereRequestsPassedOver = false;
  const start = queryStarter(runner);
  const answer = (...asked: Parameters<typeof start>): Uint8Array | null => {
    const started = start(...asked);
    if (started === null || started instanceof Uint8Array) return started;
    for (;;) {
      const body = started.advance();
      if (body !== null) return body;
    }
  };

  return {
    ...machine,
    segmented: (options) => machine.segmented({ ...options, source: runner.coldReads.limiting(options.source) }),
    liveCalls: liveCalls(runner),
    expand: (state, op) => {
      const bodies = new Expansion(runner, machine, state, op).run(!wereRequestsPassedOver);
      wereRequestsPassedOver =
        !wereRequestsPassedOver &&
        op.requests[0]?.client === systemClient &&
        bodies.length === 1 &&
        op.requests.length > 1;
      return bodies;
    },
    query: (state, body, present) => answer(state, body, present) ?? machine.query(state, body, present),
    startQuery: (state, body, present) =>
      start(state, body, present) ?? (machine.startQuery ?? machine.query)(state, body, present),
  };
}
