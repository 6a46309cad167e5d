import { ok } from '@kimberlite/base';
import { catchUpTenant, type KernelState } from '@kimberlite/kernel';
import { type Present, systemClient } from '@kimberlite/vsr';
import { encodeQueryAnswer, type KernelStateMachine, readQueryCall } from '@kimberlite/wire';
import { Expansion } from './expansion.ts';
import { liveCalls } from './live-call.ts';
import { runQuery } from './run-query.ts';
import type { FunctionRunner } from './runner.ts';

/** The replica measures the work of queries in entries. This many take about a millisecond. */
const entriesPerMs = 2_000;

/** Adds the runner's functions to the table kernel. Applying the log is unchanged, so replay needs no module. */
export function withFunctions(machine: KernelStateMachine, runner: FunctionRunner): KernelStateMachine {
  /** Whether timers left no time for the requests of their op. The requests then go first in the next. */
  let wereRequestsPassedOver = false;

  /** Null if the body does not call a function. `state` lacks the commands that the client issued after the query. */
  const answer = (state: KernelState, body: Uint8Array, present?: Present<KernelState>): Uint8Array | null => {
    const asked = readQueryCall(body);
    if (asked === null) return null;
    if (state !== present?.state) catchUpTenant(state, asked.tenantId);
    const { result, tookMs } = runQuery(runner, state, asked, present?.caller);
    present?.examined(1 + Math.ceil(tookMs * entriesPerMs));
    const { position, timestamp } = state;
    return encodeQueryAnswer(result.ok ? ok({ rows: [{ json: result.value }], position, timestamp }) : result);
  };

  return {
    ...machine,
    liveCalls: liveCalls(runner),
    expand: (state, op) => {
      const bodies = new Expansion(runner, machine, op).run(state, !wereRequestsPassedOver);
      wereRequestsPassedOver =
        !wereRequestsPassedOver &&
        op.requests[0]?.client === systemClient &&
        bodies.length === 1 &&
        op.requests.length > 1;
      return bodies;
    },
    query: (state, body, present) => answer(state, body, present) ?? machine.query(state, body, present),
    startQuery: (state, body, present) =>
      answer(state, body, present) ?? (machine.startQuery ?? machine.query)(state, body, present),
  };
}
