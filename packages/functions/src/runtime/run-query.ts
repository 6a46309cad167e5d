import { type Caller, err, ok, type Result } from '@kimberlite/base';
import { callFailure, type KernelError, type KernelState, type Source, StateReader } from '@kimberlite/kernel';
import type { QueryCall } from '@kimberlite/wire';
import { queriesAheadMax } from './limits.ts';
import { type Call, callerOf, type Ending, type FunctionRunner, notRun } from './runner.ts';

export interface AskedQuery {
  /** A state that is not the replica's newest needs `catchUpTenant` first. */
  readonly state: KernelState;
  readonly call: QueryCall;
  readonly caller: Caller | undefined;
}

export interface QueryRun {
  /** The result as JSON text. */
  readonly result: Result<string, KernelError>;
  /** What the handler has read. */
  readonly sources: readonly Source[];
}

/**
 * Runs the first query function, and as many of the following ones as start in time. Entering the
 * sandbox costs far more than a typical handler, so they share one entry.
 */
export function runQueries(
  runner: FunctionRunner,
  asked: readonly [AskedQuery, ...AskedQuery[]],
): [QueryRun, ...QueryRun[]] {
  const runOf = ({ state, call }: AskedQuery) => ({ reader: new StateReader(state, call.tenantId), ending: notRun });
  const runs: { readonly reader: StateReader; ending: Ending }[] = [];
  const runAll = (): void => {
    const untilMs = runner.sandbox.nowMs() + queriesAheadMax.ms;
    for (const query of asked) {
      const { tenantId, name, input } = query.call;
      const run = runOf(query);
      runs.push(run);
      if (name === null) run.ending = { result: runner.describe() };
      else {
        const call: Call = { kind: 'query', tenantId, name, input, caller: callerOf(query.caller) };
        run.ending = runner.run(call, run.reader, null, query.state.timestamp);
      }
      if (runner.sandbox.nowMs() >= untilMs) return;
    }
  };
  const terminated = runner.guard(runAll, Math.ceil(queriesAheadMax.ms));
  runner.report();
  const last = runs.at(-1) ?? (runs[0] = runOf(asked[0]));
  last.ending = terminated ?? last.ending;
  const [first, ...others] = runs.map(({ reader: { tenantId, sources }, ending: { result, failure } }) => ({
    result: failure === undefined ? ok(result) : err(callFailure(tenantId, failure, result)),
    sources,
  }));
  return [first as QueryRun, ...others];
}
