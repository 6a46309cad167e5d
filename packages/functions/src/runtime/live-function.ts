import { type Caller, err, ok } from '@kimberlite/base';
import { catchUpTenant, type KernelState, queryTooSlow } from '@kimberlite/kernel';
import {
  encodeCallResult,
  encodeQueryAnswer,
  type LiveContext,
  type QueryCall,
  type RanHandler,
  Work,
} from '@kimberlite/wire';
import { type Ended, Followed } from './live-followed.ts';
import { type AskedQuery, type QueryRun, runQueries, type StartedRun, UnfinishedRun } from './run-query.ts';
import type { FunctionRunner } from './runner.ts';

/** Waiting calls run ahead for this long. On a busy machine, entering the sandbox alone can take as much. */
const aheadMs = 4;
/** The waiting calls that may share that entry. */
const aheadCountMax = 31;

/** The client of a live call. */
interface Follower {
  readonly caller: Caller | undefined;
  readonly ranHandler: RanHandler | undefined;
}

/** A query function that one caller follows. */
export class FollowedFunction extends Followed {
  private readonly call: QueryCall;
  private readonly follower: Follower;
  /** Whether its results are sent as changes. */
  private readonly isSingle: boolean;
  protected override loads = 0;
  /** The current run, or one that was started ahead with that of another call. */
  private started: { readonly run: StartedRun; readonly position: number; readonly loads: number } | null = null;

  constructor(runner: FunctionRunner, call: QueryCall, follower: Follower, isSingle: boolean) {
    super(runner, call.tenantId, 2 * (call.input.length + (call.name?.length ?? 0)));
    this.call = call;
    this.follower = follower;
    this.isSingle = isSingle;
  }

  protected get memoryBytes(): number {
    return this.started?.run instanceof UnfinishedRun ? this.started.run.memoryBytes : 0;
  }

  protected step(context: LiveContext<KernelState>): Ended | null {
    const { state, exceededMs } = context;
    const run = this.startedAt(state);
    let ended: StartedRun | null = run ?? this.startWithOthers(context);
    if (run instanceof UnfinishedRun) {
      if (exceededMs !== undefined) run.abandon('QueryTooExpensive');
      ended = exceededMs === undefined ? this.timed(() => run.advance()) : this.tooSlow(exceededMs);
    }
    if (ended === null || ended instanceof UnfinishedRun) return null;
    this.loads = this.runner.loads;
    const { result, sources } = ended;
    const asChange = (): Uint8Array =>
      encodeCallResult(state.position, result.ok ? { json: result.value } : { error: JSON.stringify(result.error) });
    return {
      answer: encodeQueryAnswer(result.ok ? ok({ rows: [{ json: result.value }], position: 0, timestamp: 0 }) : result),
      asChange: this.isSingle ? asChange : undefined,
      error: result.ok ? null : result.error,
      sources,
    };
  }

  postpone(): void {
    this.started = null;
    this.runMs = 0;
  }

  override isOutdated(state: KernelState): boolean {
    return this.loads !== this.runner.loads || super.isOutdated(state);
  }

  private startedAt({ position }: KernelState): StartedRun | null {
    const { started } = this;
    return started?.position === position && started.loads === this.runner.loads ? started.run : null;
  }

  private startWithOthers({ state, isNewest, waiting }: LiveContext<KernelState>): StartedRun {
    const { runner } = this;
    // A call that has been started on another state may be in the middle of its own round.
    const others = waiting(aheadCountMax).filter(
      (next): next is FollowedFunction => next instanceof FollowedFunction && next.started === null,
    );
    if (!isNewest) catchUpTenant(state, this.tenantId);
    this.postpone();
    const runs = runQueries(runner, [this.asked(state), ...others.map((next) => next.asked(state))], aheadMs);
    for (const [i, run] of runs.entries())
      (others[i - 1] ?? this).started = { run, position: state.position, loads: runner.loads };
    return runs[0];
  }

  private asked(state: KernelState): AskedQuery {
    const { call, follower } = this;
    const ranHandler = (tookMs: number): void => {
      // The later runs of an unfinished call are timed with their slices.
      if (this.started === null) this.runMs += tookMs;
      follower.ranHandler?.(call.tenantId, tookMs);
    };
    return { state, call, caller: follower.caller, ranHandler, work: new Work('live', call.tenantId, follower.caller) };
  }

  private tooSlow(limitMs: number): QueryRun {
    const { tenantId, name } = this.call;
    const { message: _message, ...error } = queryTooSlow({ tenantId, name: '' }, limitMs);
    const message = `function "${name}" did not finish within ${limitMs} ms (queryRunMsMax); read less, or create an index or a projection`;
    return { result: err({ ...error, message }), sources: [] };
  }
}
