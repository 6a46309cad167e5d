import { err, ok } from '@kimberlite/base';
import { catchUpTenant, type KernelState, movedProblem, queryTooSlow } from '@kimberlite/kernel';
import { entriesPerMs, type Present, type RunningQuery, type WaitingQuery } from '@kimberlite/vsr';
import { encodeQueryAnswer, type QueryCall, readQueryCall, Work } from '@kimberlite/wire';
import { queriesAheadMax } from './limits.ts';
import { type AskedQuery, type QueryRun, runQueries, type StartedRun, UnfinishedRun } from './run-query.ts';
import type { FunctionRunner } from './runner.ts';

/** The charge for encoding and sending an answer. */
const answerEntries = 10;
/** A larger query is not run ahead, because it might be decoded many times before it starts in time. */
const aheadBodyBytesMax = 4_096;

/** Null if the body does not call a function. `state` lacks the commands that the client issued after the query. */
type Start = (state: KernelState, body: Uint8Array, present?: Present<KernelState>) => Uint8Array | RunningQuery | null;

function encode({ position, timestamp }: KernelState, { result }: QueryRun): Uint8Array {
  return encodeQueryAnswer(result.ok ? ok({ rows: [{ json: result.value }], position, timestamp }) : result);
}

type Asker = Pick<WaitingQuery<KernelState>, 'caller' | 'handlers'>;

function askedBy(asker: Asker | undefined, state: KernelState, call: QueryCall): AskedQuery {
  const work = new Work('function', call.tenantId, asker?.caller);
  return {
    state,
    call,
    work,
    caller: asker?.caller,
    ranHandler: (tookMs) => asker?.handlers?.ran(call.tenantId, tookMs),
  };
}

const mustWait = (asker: Asker | undefined, { tenantId }: QueryCall): boolean =>
  asker?.handlers?.mustWait(tenantId) === true;

function charge(runner: FunctionRunner, present: Present<KernelState> | undefined, sinceMs: number): void {
  present?.examined(Math.ceil((runner.sandbox.nowMs() - sinceMs) * entriesPerMs));
}

class RunningFunction implements RunningQuery {
  readonly group: number;
  private readonly runner: FunctionRunner;
  private readonly asked: AskedQuery;
  private run: UnfinishedRun;
  private readonly present: Present<KernelState> | undefined;

  constructor(
    runner: FunctionRunner,
    asked: AskedQuery,
    run: UnfinishedRun,
    present: Present<KernelState> | undefined,
  ) {
    this.group = asked.call.tenantId;
    this.runner = runner;
    this.asked = asked;
    this.run = run;
    this.present = present;
  }

  get memoryBytes(): number {
    return this.run.memoryBytes;
  }

  get runsHandler(): boolean {
    return this.run.runsHandler;
  }

  advance(): Uint8Array | null {
    const startedMs = this.runner.sandbox.nowMs();
    const ended = this.run.advance();
    this.present?.examined(answerEntries);
    charge(this.runner, this.present, startedMs);
    return ended && encode(this.asked.state, ended);
  }

  reset(): void {
    if (this.run.memoryBytes > 0) this.run = new UnfinishedRun(this.runner, this.asked);
  }

  cancelled(): void {
    this.run.abandon('Aborted');
  }

  timedOut(limitMs: number): Uint8Array {
    this.run.abandon('QueryTooExpensive');
    return encodeQueryAnswer(err(queryTooSlow({ tenantId: this.group, name: this.asked.call.name ?? '' }, limitMs)));
  }
}

export function queryStarter(runner: FunctionRunner): Start {
  /** The runs that were started ahead, by their `WaitingQuery.id`. */
  const ahead = new WeakMap<object, StartedRun>();

  function waitingCalls(present: Present<KernelState>, untilMs: number): [id: object, asked: AskedQuery][] {
    const calls: [object, AskedQuery][] = [];
    for (const waiting of present.waiting?.(queriesAheadMax.count) ?? []) {
      const { id, state, body } = waiting;
      const call = body.length > aheadBodyBytesMax || ahead.has(id) ? null : readQueryCall(body);
      if (call === null || mustWait(waiting, call) || movedProblem(state, call.tenantId) !== undefined) continue;
      calls.push([id, askedBy(waiting, state, call)]);
      if (state === present.state) continue;
      catchUpTenant(state, call.tenantId);
      if (runner.sandbox.nowMs() >= untilMs) break;
    }
    return calls;
  }

  function runWithOthers(asked: AskedQuery, present: Present<KernelState> | undefined): StartedRun {
    const startedMs = runner.sandbox.nowMs();
    if (asked.state !== present?.state) catchUpTenant(asked.state, asked.call.tenantId);
    const waiting = present === undefined ? [] : waitingCalls(present, startedMs + queriesAheadMax.ms);
    const [own, ...others] = runQueries(runner, [asked, ...waiting.map(([, next]) => next)]);
    for (const [i, [id]] of waiting.slice(0, others.length).entries()) ahead.set(id, others[i] as StartedRun);
    charge(runner, present, startedMs);
    return own;
  }

  return (state, body, present) => {
    const call = readQueryCall(body);
    if (call === null) return null;
    present?.examined(answerEntries);
    const moved = movedProblem(state, call.tenantId);
    if (moved !== undefined) return encodeQueryAnswer(err(moved));
    const asked = askedBy(present, state, call);
    const run =
      (present?.id && ahead.get(present.id)) ??
      (call.name !== null && mustWait(present, call)
        ? new UnfinishedRun(runner, asked)
        : runWithOthers(asked, present));
    if (present?.id !== undefined) ahead.delete(present.id);
    return run instanceof UnfinishedRun ? new RunningFunction(runner, asked, run, present) : encode(state, run);
  };
}
