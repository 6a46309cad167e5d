import { type Caller, type Checksum, encodeUtf8 } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import {
  type ChangeReader,
  changeDetector,
  encodeCallResult,
  type LiveCall,
  type LiveCalls,
  type LiveRun,
  type QueryCall,
  readQueryCall,
  type WaitingCalls,
} from '@kimberlite/wire';
import { queriesAheadMax } from './limits.ts';
import { type Definition, definitionOf, dependenciesOf } from './live-dependencies.ts';
import { type AskedQuery, type QueryRun, runQueries, type StartedRun, UnfinishedRun } from './run-query.ts';
import type { FunctionRunner } from './runner.ts';

/** Heap bytes of a call besides its text and its filters. */
const callBytes = 512;

function toEnd(run: StartedRun): QueryRun {
  if (!(run instanceof UnfinishedRun)) return run;
  for (;;) {
    const ended = run.advance();
    if (ended !== null) return ended;
  }
}

/** A query function that one caller follows. It keeps a checksum of its last result, and nothing of the rows. */
class FollowedQuery implements LiveCall<KernelState> {
  reader: ChangeReader<KernelState>;
  private readonly runner: FunctionRunner;
  private readonly call: QueryCall;
  private readonly caller: Caller | undefined;
  private readonly heapBytes: number;
  private resultChecksum: Checksum | null = null;
  /** The runner's `loads` at the last run, and the definitions of the names that it read. */
  private loads = 0;
  private definitions: readonly (readonly [name: string, definition: Definition])[] = [];
  /** A run that was made with that of an earlier call in the queue. */
  private ahead: { readonly run: QueryRun; readonly position: number; readonly loads: number } | null = null;

  constructor(runner: FunctionRunner, call: QueryCall, caller: Caller | undefined) {
    this.runner = runner;
    this.call = call;
    this.caller = caller;
    this.heapBytes = callBytes + 2 * (call.input.length + (call.name?.length ?? 0));
    this.reader = changeDetector(call.tenantId, [], this.heapBytes);
  }

  run(state: KernelState, filterBytesMax: number, waiting: WaitingCalls<KernelState>): LiveRun<KernelState> {
    const { runner, call } = this;
    const startedMs = runner.sandbox.nowMs();
    const { result, sources } = this.usableRun(state) ?? this.runWithOthers(state, waiting);
    this.ahead = null;
    // An error is the last result that the client takes.
    const { names, filters } = dependenciesOf(state, call.tenantId, result.ok ? sources : [], filterBytesMax);
    this.loads = runner.loads;
    this.definitions = names.map((name) => [name, definitionOf(state, call.tenantId, name)]);
    this.reader = changeDetector(call.tenantId, filters, this.heapBytes);
    const checksum = result.ok ? runner.hasher(encodeUtf8(result.value)) : null;
    const isNew = checksum === null || checksum !== this.resultChecksum;
    this.resultChecksum = checksum;
    const row = result.ok ? { json: result.value } : { error: JSON.stringify(result.error) };
    const body = isNew ? encodeCallResult(state.position, row) : null;
    return { body, reader: this.reader, tookMs: runner.sandbox.nowMs() - startedMs };
  }

  /** A failure holds for any position, so that a handler that never ends is not run ahead again and again. */
  private usableRun({ position }: KernelState): QueryRun | null {
    const { ahead } = this;
    return ahead?.loads === this.runner.loads && (ahead.position === position || !ahead.run.result.ok)
      ? ahead.run
      : null;
  }

  private runWithOthers(state: KernelState, waiting: WaitingCalls<KernelState>): QueryRun {
    const { runner } = this;
    const calls = (waiting(queriesAheadMax.count) as FollowedQuery[]).filter((next) => next.usableRun(state) === null);
    const asked = ({ call, caller }: FollowedQuery): AskedQuery => ({ state, call, caller });
    const [own, ...others] = runQueries(runner, [asked(this), ...calls.map(asked)]);
    for (const [i, run] of others.entries())
      (calls[i] as FollowedQuery).ahead = { run: toEnd(run), position: state.position, loads: runner.loads };
    return toEnd(own);
  }

  postpone(): void {
    if (this.ahead?.run.result.ok === true) this.ahead = null;
  }

  isOutdated(state: KernelState): boolean {
    if (this.loads !== this.runner.loads) return true;
    return this.definitions.some(([name, definition]) => definitionOf(state, this.call.tenantId, name) !== definition);
  }
}

/** Lets watchers follow the runner's query functions. */
export const liveCalls = (runner: FunctionRunner): LiveCalls<KernelState> => ({
  open: (body, caller) => {
    const call = readQueryCall(body);
    return call && new FollowedQuery(runner, call, caller);
  },
  codeVersion: () => runner.loads,
});
