import { Work } from '@kimberlite/adapter';
import { err, ok } from '@kimberlite/base';
import { catchUpTenant, type KernelState, movedProblem, queryTooSlow } from '@kimberlite/kernel';
import { entriesPerMs, type Present, type RunningQuery, type WaitingQuery } from '@kimberlite/vsr';
import { clockInput, encodeQueryAnswer, type QueryCall, readQueryCall } from '@kimberlite/wire';
import { type AskedQuery, type QueryRun, runQueries, type StartedRun, UnfinishedRun } from './run-query.ts';
import type { FunctionRunner } from '../runner/runner.ts';

/** The work that is charged for encoding and sending an answer, in the scheduler's unit of scanned entries. */
const answerEntries = 10;
/**
 * The largest waiting query that may run early, in another query's sandbox entry. A candidate is decoded each time that
 * it is considered, which would be costly for a large one.
 */
const aheadBodyBytesMax = 4_096;
/** The most waiting queries that enter the sandbox along with another: about as many small ones as fit in a step. */
const aheadCountMax = 127;
/**
 * Further queries may start for the rest of the step, but at least for this long, so that entering the sandbox is worth
 * its cost.
 */
const aheadMsMin = 0.5;
/**
 * A waiting query's state must be caught up before it runs. Once that has taken this long in all, no further query
 * joins the group.
 */
const catchUpMsMax = 0.5;

/**
 * Starts a query function, and returns its encoded answer or a query that needs more steps. Returns null if the body
 * does not call a function. `state` excludes the commands that the client issued after the query.
 */
type Start = (state: KernelState, body: Uint8Array, present?: Present<KernelState>) => Uint8Array | RunningQuery | null;

function encode({ position, timestamp }: KernelState, { result, answer }: QueryRun): Uint8Array {
  if (answer !== undefined) return answer;
  return encodeQueryAnswer(result.ok ? ok({ rows: [{ json: result.value }], position, timestamp }) : result);
}

type Asker = Pick<WaitingQuery<KernelState>, 'caller' | 'handlers'>;

function askedBy(asker: Asker | undefined, state: KernelState, call: QueryCall): AskedQuery {
  const work = new Work('function', call.tenantId, asker?.caller);
  return {
    state,
    call,
    work,
    isOneOff: true,
    caller: asker?.caller,
    ranHandler: (tookMs) => asker?.handlers?.ran(call.tenantId, tookMs),
  };
}

const mustWait = (asker: Asker | undefined, { tenantId }: QueryCall): boolean =>
  asker?.handlers?.mustWait(tenantId) === true;

const entriesOf = (ms: number): number => Math.ceil(ms * entriesPerMs);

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
    this.present?.examined(answerEntries + entriesOf(this.runner.sandbox.nowMs() - startedMs));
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

/** A query that shares an entry of the sandbox. */
interface Member {
  readonly asked: AskedQuery;
  /** The query's entry in the replica's queue, if it is run early. Null for the query whose turn it is. */
  readonly waiting: WaitingQuery<KernelState> | null;
  /** The time that was spent on this query alone. */
  ownMs: number;
}

/** The query and the waiting ones that may follow it, with their states caught up. */
function membersOf(
  { sandbox }: FunctionRunner,
  first: AskedQuery,
  present: Present<KernelState> | undefined,
): Member[] {
  const members: Member[] = [];
  const add = (asked: AskedQuery, waiting: Member['waiting']): number => {
    const { state, call } = asked;
    const last = members.at(-1)?.asked;
    let ownMs = 0;
    if (state !== present?.state && (state !== last?.state || call.tenantId !== last.call.tenantId)) {
      const startedMs = sandbox.nowMs();
      catchUpTenant(state, call.tenantId);
      ownMs = sandbox.nowMs() - startedMs;
    }
    members.push({ asked, waiting, ownMs });
    return ownMs;
  };
  add(first, null);
  let catchUpMs = 0;
  for (const waiting of present?.waiting?.(aheadCountMax) ?? []) {
    const { state, body } = waiting;
    const call = body.length > aheadBodyBytesMax ? null : readQueryCall(body);
    if (call === null || mustWait(waiting, call) || movedProblem(state, call.tenantId) !== undefined) continue;
    catchUpMs += add(askedBy(waiting, state, call), waiting);
    if (catchUpMs >= catchUpMsMax) break;
  }
  return members;
}

export function queryStarter(runner: FunctionRunner): Start {
  /** The runs that were started ahead, by their `WaitingQuery.id`. */
  const ahead = new WeakMap<object, { readonly asked: AskedQuery; readonly run: StartedRun }>();

  /**
   * Runs a query together with other waiting ones. Each caller is charged for its own query, and the callers whose
   * queries ran share the overhead equally.
   */
  function runWithOthers(first: AskedQuery, present: Present<KernelState> | undefined): StartedRun {
    const startedMs = runner.sandbox.nowMs();
    const members = membersOf(runner, first, present);
    const aheadMs = Math.max(aheadMsMin, (present?.entriesLeft ?? 0) / entriesPerMs);
    const all = members.map(({ asked }) => asked) as [AskedQuery, ...AskedQuery[]];
    const runs = runQueries(runner, all, aheadMs, (i, ms) => {
      (members[i] as Member).ownMs += ms;
    });
    const restMs = members.reduce((ms, { ownMs }) => ms - ownMs, runner.sandbox.nowMs() - startedMs);
    for (let i = 0; i < members.length; i++) {
      const { asked, waiting, ownMs } = members[i] as Member;
      const run = runs[i];
      const entries = entriesOf(run === undefined ? ownMs : ownMs + Math.max(0, restMs) / runs.length);
      if (waiting?.workedAhead === undefined) present?.examined(entries);
      else waiting.workedAhead(entries, run !== undefined);
      if (waiting !== null && run !== undefined) ahead.set(waiting.id, { asked, run });
    }
    return runs[0];
  }

  return (state, body, present) => {
    const started = present?.id && ahead.get(present.id);
    const call = started?.asked.call ?? readQueryCall(body);
    if (call === null) return null;
    if (present?.id !== undefined) ahead.delete(present.id);
    present?.examined(answerEntries);
    const moved = movedProblem(state, call.tenantId);
    if (moved !== undefined) return encodeQueryAnswer(err(moved));
    if (call.name === null && call.input === clockInput)
      return encode(state, { result: ok(String(present?.nowUs?.() ?? state.timestamp)), sources: [] });
    const asked = started?.asked ?? askedBy(present, state, call);
    const run =
      started?.run ??
      (call.name !== null && mustWait(present, call)
        ? new UnfinishedRun(runner, asked)
        : runWithOthers(asked, present));
    return run instanceof UnfinishedRun ? new RunningFunction(runner, asked, run, present) : encode(state, run);
  };
}
