import { type Caller, err, ok, type Result } from '@kimberlite/base';
import { callFailure, type KernelError, type KernelState, type Source, StateReader } from '@kimberlite/kernel';
import type { QueryCall } from '@kimberlite/wire';
import { type Call, callerOf, type Ending, type FunctionRunner, notRun } from './runner.ts';

export interface QueryRun {
  /** The result as JSON text. */
  readonly result: Result<string, KernelError>;
  /** What the handler has read. */
  readonly sources: readonly Source[];
  readonly tookMs: number;
}

/** Runs a query function. A state that is not the replica's newest needs `catchUpTenant` first. */
export function runQuery(
  runner: FunctionRunner,
  state: KernelState,
  asked: QueryCall,
  holder: Caller | undefined,
): QueryRun {
  const { tenantId, name, input } = asked;
  if (name === null) return { result: ok(runner.describe()), sources: [], tookMs: 0 };
  const call: Call = { kind: 'query', tenantId, name, input, caller: callerOf(holder) };
  const reader = new StateReader(state, tenantId);
  const startedMs = runner.sandbox.nowMs();
  let ending: Ending = notRun;
  const run = (): void => {
    ending = runner.run(call, reader, null, state.timestamp);
  };
  const { result, failure } = runner.guard(run, 0) ?? ending;
  return {
    result: failure === undefined ? ok(result) : err(callFailure(tenantId, failure, result)),
    sources: reader.sources,
    tookMs: runner.sandbox.nowMs() - startedMs,
  };
}
