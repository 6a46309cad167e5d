import type { KernelStateMachine } from '@kimberlite/adapter';
import { assert, type Caller, encodeUtf8, features, isInForce, type SegmentUnavailable } from '@kimberlite/base';
import { withoutMicroseconds } from '@kimberlite/client/internal';
import type { DueCall, Fork, Invoke, KernelState, ParsedCommand, Recording, TimerRun } from '@kimberlite/kernel';
import { dueTimeId } from '@kimberlite/kernel';
import { type ProposedOp, type ProposedRequest, systemClient } from '@kimberlite/vsr';
import type { Body } from '@kimberlite/wire';
import { needsVersion } from '@kimberlite/wire/client';
import {
  callerOf,
  isInternal,
  isRevokedIn,
  keyOwnerOf,
  readsAllTables,
  separateKeyOwnerOf,
  timerCaller,
} from '../callers/callers.ts';
import { countCronTimes, nextCronTime } from '../cron/cron.ts';
import { startBytesMax, startMsMax } from '../sandbox/limits.ts';
import {
  type CronProgress,
  encodeRequest,
  encodeTimerRuns,
  isRemembered,
  type Ran,
  RanTimer,
} from './logged-bodies.ts';
import { type Call, type Ending, notRun } from '../runner/call.ts';
import type { FunctionRunner } from '../runner/runner.ts';
import { Forecast, willApply } from './forecast.ts';

/** A client's request, and the run of each call in it by the command's index. */
interface Request {
  readonly body: Body<ParsedCommand>;
  readonly runs: readonly (Ran | undefined)[];
  readonly hasCalls: boolean;
}

/**
 * Whether this outcome depends on what the run has read and written, so that those reads and writes must be logged with
 * it.
 */
const isRecorded = ({ failure }: Ending): boolean =>
  failure === undefined || failure === 'FunctionRejected' || failure === 'FunctionFailed' || failure === 'Conflict';

/**
 * Whether the run's outcome will be stored under its idempotency key, so that a later call in this op with the same key
 * need not run.
 */
const takesKey = ({ ending, retryRejected }: Ran, { rejection }: Recording): boolean =>
  retryRejected
    ? ending.failure === undefined && rejection === undefined
    : isRemembered(ending) && rejection?.retryable !== true;

/**
 * Whether applying the logged command will have the same effect that the run had on the fork, the primary's speculative
 * copy of the state.
 */
const isForeseen = (ran: Ran | undefined): boolean =>
  ran !== undefined && (ran.recording === null ? ran.ending !== notRun : ran.isLogged === true);

/**
 * UTF-16 units of an op's results that are sure to fit its replies. Beyond that, applying the op may reject a run that
 * succeeded on the fork.
 */
const fittingResultsMax = 131_072;

/**
 * The outcome of a call with `retryRejected` while the protocol version in force lacks that option. If the call ran,
 * its idempotency key could store a rejection, which the option forbids.
 */
const prematureRetry: Ending = {
  result: needsVersion('retryRejected', features['retry-rejected']).message,
  failure: 'InvalidCommand',
};

function holderOf({ caller, callers }: ProposedRequest, { token }: Invoke, index: number): Caller | undefined {
  if (token === undefined) return caller;
  const holder = callers?.get(index);
  assert(holder !== undefined, 'admission has verified the token of each call');
  return holder;
}

/**
 * Gives a retry the fingerprint of its first attempt, if that attempt sent the same input without microseconds, as an
 * SDK of release 0.3.0 does. The retry would otherwise look like a different call with the same idempotency key.
 * @param inOp The fingerprint of an earlier run with the same key, if that run has not been applied yet.
 */
function matchCoarseAttempt(fork: Fork, ran: Ran, inOp: string | undefined): void {
  const { call, key, coarseFingerprint: fingerprint } = ran;
  if (key === undefined || fingerprint === undefined) return;
  if (inOp === fingerprint || fork.remembers(call.tenantId, key.id, fingerprint)) ran.key = { id: key.id, fingerprint };
}

/**
 * Runs the mutations of one op in order on a fork (a speculative copy of the state), and returns the request bodies to
 * log, in which each call is replaced by its effects. Nothing is encoded until the sandbox has ended, because encoders
 * keep state that a termination could leave half written.
 */
export class Expansion {
  /**
   * How many of the op's requests have been started. Only those are logged, with any of their calls that did not run
   * marked as such.
   */
  private started = 1;
  private readonly runner: FunctionRunner;
  private readonly state: KernelState;
  private readonly op: ProposedOp;
  /** The op's decoded requests. Null stands for the system command that fires due timers. */
  private readonly requests: readonly (Request | null)[];
  private readonly timerRuns: RanTimer[] = [];
  /** The run in progress, which is blamed if the sandbox terminates the work. */
  private current: Ran | null = null;
  private beganMs = 0;
  /** When the op's work ended. It stays null if the sandbox has terminated the work. */
  private endedMs: number | null = null;
  private resultBytes = 0;
  private readonly machine: KernelStateMachine;
  /** The tenants that the op calls functions of. */
  private readonly tenants = new Set<number>();
  /** The idempotency keys that the op's runs take, each prefixed with its tenant, and their fingerprints. */
  private readonly keys = new Map<string, string | undefined>();
  /** For each request that has been started, when that was, and the time of its longest handler. */
  private readonly times: { readonly startedMs: number; longestMs: number }[] = [];

  constructor(runner: FunctionRunner, machine: KernelStateMachine, state: KernelState, op: ProposedOp) {
    this.state = state;
    this.runner = runner;
    this.machine = machine;
    this.op = op;
    this.requests = op.requests.map((request) => {
      if (request.client === systemClient) return null;
      const body = machine.bodyOf(request);
      const runs = body.commands.map((command, i) =>
        command.type === 'Invoke' ? this.plan(command, holderOf(request, command, i)) : undefined,
      );
      return { body, runs, hasCalls: runs.some(Boolean) };
    });
  }

  private plan({ tenantId, name, input, idempotencyId: key, retryRejected }: Invoke, holder: Caller | undefined): Ran {
    this.tenants.add(tenantId);
    const call: Call = {
      kind: 'mutation',
      tenantId,
      name,
      input,
      caller: callerOf(holder),
      seesReasons: readsAllTables(holder),
      isInternal: isInternal(holder),
      isRevoked: isRevokedIn(this.state, holder),
      signIn: holder?.signIn,
      listsFields: isInForce('callers', this.op.version),
      identity:
        key !== undefined && isInternal(holder) && isInForce('stable-run-ids', this.op.version)
          ? this.runner.startedCalls.identityOf(tenantId, callerOf(holder), key)
          : undefined,
    };
    // Drop the idempotency key of a call that will be denied. A subject's tokens share their keys, so it could
    // otherwise get another token's stored outcome.
    if (key === undefined || call.isRevoked === true || this.runner.denies(call))
      return { call, ending: notRun, recording: null };
    if (retryRejected === true && !isInForce('retry-rejected', this.op.version))
      return { call, ending: prematureRetry, recording: null };
    const hash = (...parts: unknown[]): string => this.runner.hasher(encodeUtf8(JSON.stringify(parts)));
    const owner = keyOwnerOf(holder);
    const id = owner === null ? key : hash(...owner, key);
    // Leave the input out of the fingerprint if an action or a route calls. A later attempt may compute another input,
    // and must still get the first outcome.
    const fingerprint = isInternal(holder) ? hash(name) : hash(name, input);
    const ran = {
      call,
      ending: notRun,
      recording: null,
      key: { id, fingerprint },
      ...(retryRejected && { retryRejected }),
    };
    const separate = isInForce('separate-run-keys', this.op.version) ? separateKeyOwnerOf(holder) : null;
    if (separate !== null) return { ...ran, key: { id: hash(...separate, key), fingerprint }, formerKey: ran.key };
    const coarse = isInternal(holder) ? input : withoutMicroseconds(input);
    return coarse === input ? ran : { coarseFingerprint: hash(name, coarse), ...ran };
  }

  /**
   * Runs the op's mutations, and returns the bodies to log. If `mayRunTimers` is false, the mutations of due timers
   * wait for a later op.
   */
  run(mayRunTimers: boolean): Uint8Array[] {
    const { runner, state, op, requests } = this;
    const forecast = new Forecast(this.machine, state, op, this.tenants, this.machine.forks?.takeBefore(op.op));
    const work = (): void => this.runAll(forecast, mayRunTimers);
    const terminated = forecast.fork.checkingRows(() => runner.guard(work, 'mutation', startMsMax.call));
    if (terminated !== null && this.current !== null)
      Object.assign(this.current, { ending: terminated, recording: null });
    this.reportTimes();
    if (runner.coldReads.unavailable !== null) this.leaveStopped(runner.coldReads.unavailable);
    while (requests[this.started]?.hasCalls === false) this.started += 1;
    const bodies = op.requests.slice(0, this.started).map(({ body }, i) => {
      const request = requests[i] as Request | null;
      if (request === null) return encodeTimerRuns(this.timerRuns, runner, op.isGrowthStopped);
      return (request.hasCalls ? encodeRequest(request.body, request.runs, runner) : null) ?? body;
    });
    // Keep the fork only if the sandbox has not terminated the work, which would leave it in an unknown state.
    if (this.endedMs !== null) this.keep(forecast, bodies);
    runner.report();
    return bodies;
  }

  private keep({ fork, hasHalted }: Forecast, bodies: readonly Uint8Array[]): void {
    const { op, requests, keys } = this;
    const mayContinue =
      !hasHalted &&
      this.resultBytes <= fittingResultsMax &&
      bodies.every((_, i) => willApply(op.requests[i] as ProposedRequest) && requests[i]?.runs.every(isForeseen));
    this.machine.forks?.keep({ fork, bodies, keys }, mayContinue);
  }

  /**
   * Takes work out of the op after a slow or failed disk read has stopped it. A stopped timer stays due. A request
   * stays queued if its first call was stopped, whereas a later call is logged as not run. Throws if nothing is left in
   * the op.
   */
  private leaveStopped(unavailable: SegmentUnavailable): void {
    const request = this.requests[this.started - 1] as Request | null;
    if (request === null) {
      const last = this.timerRuns.at(-1);
      if (last?.ending === notRun || last?.recording?.isStale === true) this.timerRuns.pop();
      // Keep the op if slow reads stopped it before any timer ran. Expired rows may have taken the time, and only
      // logging the op removes them.
      if (this.timerRuns.length === 0 && (last !== undefined || unavailable.reason === 'lost')) this.started = 0;
    } else if (request.runs[0] === this.current) this.started -= 1;
    if (this.started > 0) return;
    this.runner.report();
    throw unavailable;
  }

  private noteHandler(): void {
    const time = this.times.at(-1);
    if (time !== undefined) time.longestMs = Math.max(time.longestMs, this.runner.lastRunMs);
  }

  private reportTimes(): void {
    const { op, times } = this;
    if (this.current !== null || this.runner.coldReads.unavailable !== null) this.noteHandler();
    const endMs = this.endedMs ?? this.runner.sandbox.nowMs();
    for (const [i, { startedMs, longestMs }] of times.entries())
      op.spent?.(op.requests[i] as ProposedRequest, (times[i + 1]?.startedMs ?? endMs) - startedMs, longestMs);
  }

  private hasTime(fork: Fork, msMax: number): boolean {
    return this.runner.sandbox.nowMs() - this.beganMs < msMax && fork.writtenBytes + this.resultBytes < startBytesMax;
  }

  /**
   * Whether another timer may start in this op. The first timer gets more time, or a backlog of expiries before it
   * could keep it waiting.
   */
  private hasTimeForTimer(fork: Fork): boolean {
    return this.hasTime(fork, this.timerRuns.length === 0 ? startMsMax.call : startMsMax.timer);
  }

  private runAll(forecast: Forecast, mayRunTimers: boolean): void {
    const { fork } = forecast;
    this.beganMs = this.runner.sandbox.nowMs();
    const last = this.requests.findLastIndex((request) => request?.hasCalls !== false);
    for (let i = 0; i <= last; i++) {
      const request = this.requests[i] as Request | null;
      if (i > 0 && !this.hasTime(fork, startMsMax.request)) break;
      this.times.push({ startedMs: this.runner.sandbox.nowMs(), longestMs: 0 });
      this.started = i + 1;
      if (request !== null) this.runRequest(forecast, request, this.op.requests[i] as ProposedRequest);
      else
        fork.fireTimers(
          (due, recording) => (mayRunTimers && this.hasTimeForTimer(fork) ? this.runTimer(due, recording) : undefined),
          this.op.isGrowthStopped !== true,
        );
    }
    this.endedMs = this.runner.sandbox.nowMs();
  }

  private runRequest(
    forecast: Forecast,
    { body: { commands, chained }, runs }: Request,
    proposed: ProposedRequest,
  ): void {
    const mayHalt = isInForce('halted-requests', this.op.version);
    forecast.request(proposed, commands.length, (i) => {
      const ran = runs[i];
      const isChained = chained?.[i] === true;
      if (ran === undefined) return forecast.command(commands[i], isChained);
      this.turnTo(ran);
      const isSettled = this.settle(forecast, ran);
      this.turnTo(null);
      return isSettled || !(mayHalt && isChained);
    });
  }

  private turnTo(ran: Ran | null): void {
    this.current = ran;
    this.runner.coldReads.chargeTo(ran === null ? null : ran.call);
  }

  /**
   * Assigns a call its log position, and runs its handler unless the outcome is already decided. Returns false if the
   * client must send the call again.
   */
  private settle({ fork, keysInFlight }: Forecast, ran: Ran): boolean {
    const {
      call: { tenantId },
      formerKey,
    } = ran;
    if (formerKey !== undefined) {
      const { id, fingerprint } = formerKey;
      const isInFlight = keysInFlight?.get(`${tenantId} ${id}`) === fingerprint;
      if (isInFlight || fork.remembers(tenantId, id, fingerprint)) ran.key = formerKey;
    }
    const key = ran.key && `${tenantId} ${ran.key.id}`;
    const takenWith = key && (this.keys.get(key) ?? keysInFlight?.get(key));
    const needsNoRun = ran.ending !== notRun || takenWith !== undefined || fork.needsNoRun(tenantId, ran.key?.id);
    if (needsNoRun || !this.hasTime(fork, startMsMax.call)) {
      if (key !== undefined) matchCoarseAttempt(fork, ran, takenWith);
      fork.skip(1);
      return needsNoRun;
    }
    fork.record(tenantId, (recording) => this.runCall(ran, recording).failure === undefined);
    const { recording, ending } = ran;
    if (recording === null) fork.forgetRun();
    else if (key !== undefined && takesKey(ran, recording)) this.keys.set(key, ran.key?.fingerprint);
    return ending !== notRun;
  }

  private runCall(ran: Ran, recording: Recording): Ending {
    let ending = this.runner.run(ran.call, recording, recording, this.op.timestamp);
    const { isGrowthStopped, fullHeap } = this.op;
    // Let a timer's mutation grow the state even if the heap is full, because a refusal would fail the timer for good.
    const isStopped = isGrowthStopped === true || (fullHeap !== undefined && !(ran instanceof RanTimer));
    if (isStopped && ending.failure === undefined && recording.hasGrown)
      ending = this.runner.refuseGrowth(recording.addedBytes, isGrowthStopped === true ? undefined : fullHeap);
    ran.recording = isRecorded(ending) ? recording : null;
    ran.ending = ending;
    this.resultBytes += ending.result.length;
    this.noteHandler();
    return ending;
  }

  private runTimer(due: DueCall, recording: Recording): TimerRun {
    const {
      tenantId,
      call: { name, input, notes },
    } = due;
    const { version } = this.op;
    const identity = isInForce('stable-run-ids', version) ? () => dueTimeId(due, notes?.origin) : undefined;
    const call: Call = { kind: 'mutation', tenantId, name, input, caller: timerCaller, seesReasons: true, identity };
    const ran = new RanTimer(call, due, this.cronProgress(due));
    ran.retriesFailure = this.runner.retriesTimers && isInForce('failed-timers', version);
    this.timerRuns.push(ran);
    this.current = ran;
    this.runCall(ran, recording);
    this.current = null;
    return ran.logged();
  }

  /**
   * Computes a cron timer's next due time, and how many it has missed; the mutation runs only once for all of them. If
   * this node cannot interpret the schedule, the timer ends after this run.
   */
  private cronProgress({ dueAt, call: { cron, timeZone } }: DueCall): CronProgress {
    if (cron === undefined) return { nextAt: null };
    const { timestamp, version } = this.op;
    try {
      const nextAt = nextCronTime(cron, timestamp, timeZone);
      const missed = isInForce('cron-missed', version) ? countCronTimes(cron, dueAt, timestamp, timeZone) : 0;
      return missed === 0 ? { nextAt } : { nextAt, missed };
    } catch {
      return { nextAt: null };
    }
  }
}
