import type { Work } from '@kimberlite/adapter';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import {
  callFailure,
  catchUpTenant,
  type KernelError,
  type KernelState,
  type PresentQuery,
  queryMemoryBytesMax,
  type Source,
} from '@kimberlite/kernel';
import type { QueryCall } from '@kimberlite/wire';
import type { CallerOrVisitor } from '../../context.ts';
import { callerOf, isInternal, isRevokedIn, readsAllTables } from '../callers/callers.ts';
import { KnownQueries, PausingReader } from '../runner/pausing-reader.ts';
import { Repeatable } from './repeatable.ts';
import { type Call, type CallPart, type Ending, notRun } from '../runner/call.ts';
import type { FunctionRunner } from '../runner/runner.ts';

export interface AskedQuery {
  /** The state to read. If it is not the replica's newest, `catchUpTenant` must have been called on it. */
  readonly state: KernelState;
  readonly call: QueryCall;
  readonly caller: Caller | undefined;
  /** What the handler gets in place of `callerOf(caller)`. */
  readonly shownCaller?: CallerOrVisitor | undefined;
  readonly work: Work;
  readonly part?: CallPart | undefined;
  /** The earlier position whose rows to read. Only an `UnfinishedRun` takes it. */
  readonly at?: number | undefined;
  /**
   * True for a one-time query, as opposed to a live one. Its run may then return an encoded `answer` instead of the
   * result's text, and need not record all it reads in `sources`.
   */
  readonly isOneOff?: boolean;
  /** Receives the time of each run of the handler, for `TimeShares.noteHandler`. */
  readonly ranHandler?: ((tookMs: number) => void) | undefined;
}

export interface QueryRun {
  /** The result as JSON text. */
  readonly result: Result<string, KernelError>;
  /** The encoded answer. The text of `result` is then empty. */
  readonly answer?: Uint8Array | undefined;
  /** What the handler has read. */
  readonly sources: readonly Source[];
  /** As in `Ending`. */
  readonly isTerminated?: true | undefined;
}

/**
 * A handler that is abandoned at a costly query should ask for the same query when it runs again. After this many runs
 * that do not, it runs to its end instead.
 */
const missesMax = 2;
/**
 * Each run repeats the work of the earlier ones, so a later run may do up to this many times as much before it is
 * abandoned at a query.
 */
const workFactorMax = 5;

function callOf({ state, call, caller, shownCaller, work, isOneOff, part }: AskedQuery): Call {
  const { tenantId, name, input } = call;
  return {
    part,
    kind: 'query',
    tenantId,
    name: name ?? '',
    input,
    caller: shownCaller ?? callerOf(caller),
    seesReasons: readsAllTables(caller),
    isInternal: isInternal(caller),
    isRevoked: isRevokedIn(state, caller),
    listsFields: true,
    listed: caller?.internalTables ?? caller?.tables,
    work,
    answersAt: isOneOff === true ? state : undefined,
  };
}

function runHandler(runner: FunctionRunner, asked: AskedQuery, reader: PausingReader): Ending {
  if (asked.call.name === null) return { result: runner.describe(isInternal(asked.caller)) };
  return runner.run(callOf(asked), reader, null, asked.state.timestamp);
}

function finished(
  { meter }: FunctionRunner,
  { call, work }: AskedQuery,
  { tenantId, sources }: PausingReader,
  { result, failure, answer, isTerminated }: Ending,
): QueryRun {
  if (call.name !== null) meter?.end(work, failure);
  const ended = failure === undefined ? ok(result) : err(callFailure(tenantId, failure, result));
  return { result: ended, answer, sources, isTerminated };
}

/**
 * A query function that needs more steps, because it has not started, was abandoned at a costly query, or gets another
 * attempt. Its state must stay readable meanwhile.
 */
export class UnfinishedRun {
  private readonly runner: FunctionRunner;
  private readonly asked: AskedQuery;
  private readonly known = new KnownQueries();
  private repeatable: Repeatable | null = null;
  /** The costly query at which the last run was abandoned. It continues in slices, outside the handler. */
  private paused: PresentQuery | null = null;
  private misses = 0;
  private reruns = 0;

  /** If a first run was abandoned at a costly query, `left` is that query. */
  constructor(runner: FunctionRunner, asked: AskedQuery, left: PresentQuery | null = null) {
    this.runner = runner;
    this.asked = asked;
    if (left !== null) this.startRepeating(left);
  }

  get memoryBytes(): number {
    const unfinished = this.runsHandler ? 0 : (this.paused?.memoryBytes ?? 0);
    return this.known.bytes + unfinished + (this.repeatable?.memoryBytes ?? 0);
  }

  /** Whether the next `advance` runs the handler. Otherwise it takes about a millisecond. */
  get runsHandler(): boolean {
    return this.paused === null || this.paused.answered !== undefined;
  }

  /** Returns the run once it has ended; it must not be called again then. */
  advance(): QueryRun | null {
    if (this.runsHandler) return this.runAgain();
    const { meter } = this.runner;
    if (meter === undefined) this.paused?.advance();
    else meter.during(this.asked.work, () => this.paused?.advance());
    return null;
  }

  /** Reports that the call has ended with this error, without a result. */
  abandon(code: string): void {
    this.runner.meter?.end(this.asked.work, code);
  }

  /**
   * Starts recording times and random numbers for later runs to replay. The first run was not recorded, so the next may
   * ask for a different query than `left`, at which the first was aborted. The handler therefore runs once more before
   * any work is spent on `left`.
   */
  private startRepeating(left: PresentQuery): void {
    this.repeatable = new Repeatable();
    this.known.add(left);
  }

  private runAgain(): QueryRun | null {
    const { runner, asked, known, repeatable } = this;
    const { state, call } = asked;
    catchUpTenant(state, call.tenantId);
    const workMax =
      this.misses < missesMax
        ? runner.inlineWorkMax * Math.min(++this.reruns, workFactorMax)
        : Number.POSITIVE_INFINITY;
    const reader = new PausingReader(state, call.tenantId, repeatable && known, workMax);
    reader.at = asked.at;
    let ending = notRun;
    const guarded = (): Ending | null =>
      runner.guard(() => void (ending = runHandler(runner, asked, reader)), 'query', 0);
    const terminated = repeatable === null ? guarded() : repeatable.run(guarded);
    ending = terminated ?? ending;
    if (ending === notRun) ending = this.noteLeft(reader, terminated === null ? reader.paused : null);
    runner.report();
    asked.ranHandler?.(runner.lastRunMs);
    // Rethrow for a lost segment, because only the replica can wait until it has been fetched.
    if (runner.coldReads.unavailable?.reason === 'lost') throw runner.coldReads.unavailable;
    return ending === notRun ? null : finished(runner, asked, reader, ending);
  }

  private noteLeft(reader: PausingReader, left: PresentQuery | null): Ending {
    if (left !== null && this.repeatable === null) {
      this.startRepeating(left);
      return notRun;
    }
    if (left !== null && this.paused !== null && !reader.asked?.has(this.paused)) this.misses += 1;
    this.paused = left;
    this.known.tidy(left);
    if (this.known.bytes <= queryMemoryBytesMax) return notRun;
    const message = `the results of its queries exceed the limit of ${queryMemoryBytesMax} bytes; read less in one call`;
    return this.runner.failedOutside(callOf(this.asked), message);
  }
}

export type StartedRun = QueryRun | UnfinishedRun;

/**
 * Starts the first query function, and as many of the following ones as start in time. Entering the sandbox costs far
 * more than a typical handler, so they share one entry. `starts` is called before each function, and `spent` receives
 * the wall-clock time that each took.
 */
export function runQueries(
  runner: FunctionRunner,
  asked: readonly [AskedQuery, ...AskedQuery[]],
  aheadMs: number,
  spent?: (index: number, ms: number) => void,
  starts?: (index: number) => void,
): [StartedRun, ...StartedRun[]] {
  const runOf = (query: AskedQuery) => ({
    query,
    reader: new PausingReader(query.state, query.call.tenantId, null, runner.inlineWorkMax, query.isOneOff !== true),
    ending: notRun,
    tookMs: 0,
    wallMs: null as number | null,
  });
  const runs: ReturnType<typeof runOf>[] = [];
  const runAll = (): void => {
    let nowMs = runner.sandbox.nowMs();
    const untilMs = nowMs + aheadMs;
    for (const query of asked) {
      const run = runOf(query);
      starts?.(runs.length);
      runs.push(run);
      run.ending = runHandler(runner, query, run.reader);
      run.tookMs = runner.lastRunMs;
      const startedMs = nowMs;
      nowMs = runner.sandbox.nowMs();
      run.wallMs = nowMs - startedMs;
      if (nowMs >= untilMs) return;
    }
  };
  const terminated = runner.guard(runAll, 'query', Math.ceil(aheadMs));
  runner.report();
  const last = runs.at(-1) ?? (runs[0] = runOf(asked[0]));
  last.ending = terminated ?? last.ending;
  last.tookMs = runner.lastRunMs;
  return runs.map(({ query, reader, ending, tookMs, wallMs }, i) => {
    query.ranHandler?.(tookMs);
    spent?.(i, wallMs ?? tookMs);
    return ending === notRun
      ? new UnfinishedRun(runner, query, reader.paused)
      : finished(runner, query, reader, ending);
  }) as [StartedRun, ...StartedRun[]];
}
