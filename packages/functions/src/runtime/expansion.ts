import { type Caller, encodeUtf8, isInForce } from '@kimberlite/base';
import {
  type ClientCommand,
  type DueCall,
  Fork,
  type Invoke,
  type KernelState,
  type Recording,
  type TimerRun,
} from '@kimberlite/kernel';
import { type ProposedOp, type ProposedRequest, systemClient } from '@kimberlite/vsr';
import type { Body, KernelStateMachine } from '@kimberlite/wire';
import { countCronTimes, nextCronTime } from './cron.ts';
import { startBytesMax, startMsMax } from './limits.ts';
import { type CronProgress, encodeRequest, encodeTimerRuns, type Ran, RanTimer } from './logged-bodies.ts';
import {
  type Call,
  callerOf,
  type Ending,
  type FunctionRunner,
  notRun,
  readsAllTables,
  timerCaller,
} from './runner.ts';

/** A client's request, and the run of each call in it by the command's index. */
interface Request {
  readonly body: Body<ClientCommand>;
  readonly runs: readonly (Ran | undefined)[];
  readonly hasCalls: boolean;
}

/** The tenants that an op calls functions of. */
type Tenants = ReadonlySet<number | undefined>;

/** The endings that rest on what the run has read and written. The others are logged without that. */
const isRecorded = ({ failure }: Ending): boolean =>
  failure === undefined || failure === 'FunctionRejected' || failure === 'FunctionFailed' || failure === 'Conflict';

/**
 * Runs the mutations of one op in order on a fork, and gives the bodies to log in their place. Nothing is encoded until the
 * sandbox has ended, because encoders keep state that a termination could leave half written.
 */
export class Expansion {
  /** The requests that have been started. They are logged, with any calls that did not run marked as such. */
  private started = 1;
  private readonly runner: FunctionRunner;
  private readonly op: ProposedOp;
  /** Null stands for the scheduled command. */
  private readonly requests: readonly (Request | null)[];
  private readonly timerRuns: RanTimer[] = [];
  /** The run that a termination belongs to. */
  private current: Ran | null = null;
  private beganMs = 0;
  /** Null if the sandbox has terminated the work. */
  private endedMs: number | null = null;
  private resultBytes = 0;
  /** Each client's latest request that the log will halt. Running those that follow from it would be wasted. */
  private readonly halted = new Map<string, number>();
  /** For each request that has been started, when that was, and the time of its longest handler. */
  private readonly times: { readonly startedMs: number; longestMs: number }[] = [];

  constructor(runner: FunctionRunner, machine: Pick<KernelStateMachine, 'bodyOf'>, op: ProposedOp) {
    this.runner = runner;
    this.op = op;
    this.requests = op.requests.map((request) => {
      if (request.client === systemClient) return null;
      const body = machine.bodyOf(request);
      const runs = body.commands.map((command) =>
        command.type === 'Invoke' ? this.plan(command, request.caller) : undefined,
      );
      return { body, runs, hasCalls: runs.some(Boolean) };
    });
  }

  private plan({ tenantId, name, input, idempotencyId: key }: Invoke, holder: Caller | undefined): Ran {
    const call: Call = {
      kind: 'mutation',
      tenantId,
      name,
      input,
      caller: callerOf(holder),
      seesReasons: readsAllTables(holder),
    };
    // A subject's tokens share their keys, but one that may not call the function must not get its stored outcome either.
    if (key === undefined || this.runner.denies(call)) return { call, ending: notRun, recording: null };
    const hash = (...parts: unknown[]): string => this.runner.hasher(encodeUtf8(JSON.stringify(parts)));
    // Users have keys of their own, so that one can neither read nor block another's outcome. Tokens without a subject share by role.
    const { issuer = null, subject = null, role = 'admin' } = holder ?? {};
    const id = subject === null && role === 'admin' ? key : hash(issuer, subject ?? { role }, key);
    return { call, ending: notRun, recording: null, key: { id, fingerprint: hash(name, input) } };
  }

  /** Without `mayRunTimers`, due mutations stay due. */
  run(state: KernelState, mayRunTimers: boolean): Uint8Array[] {
    const { runner, op, requests } = this;
    const terminated = runner.guard(() => this.runAll(new Fork(state, op), mayRunTimers), 'mutation', startMsMax.call);
    if (terminated !== null && this.current !== null)
      Object.assign(this.current, { ending: terminated, recording: null });
    this.reportTimes();
    while (requests[this.started]?.hasCalls === false) this.started += 1;
    const bodies = op.requests.slice(0, this.started).map(({ body }, i) => {
      const request = requests[i] as Request | null;
      if (request === null) return encodeTimerRuns(this.timerRuns, runner);
      return (request.hasCalls ? encodeRequest(request.body, request.runs, runner) : null) ?? body;
    });
    runner.report();
    return bodies;
  }

  private noteHandler(): void {
    const time = this.times.at(-1);
    if (time !== undefined) time.longestMs = Math.max(time.longestMs, this.runner.lastRunMs);
  }

  private reportTimes(): void {
    const { op, times } = this;
    if (this.current !== null) this.noteHandler();
    const endMs = this.endedMs ?? this.runner.sandbox.nowMs();
    for (const [i, { startedMs, longestMs }] of times.entries())
      op.spent?.(op.requests[i] as ProposedRequest, (times[i + 1]?.startedMs ?? endMs) - startedMs, longestMs);
  }

  private hasTime(fork: Fork, msMax: number): boolean {
    return this.runner.sandbox.nowMs() - this.beganMs < msMax && fork.writtenBytes + this.resultBytes < startBytesMax;
  }

  /** The first has longer, or the expiries before it could keep it waiting for as long as their backlog lasts. */
  private hasTimeForTimer(fork: Fork): boolean {
    return this.hasTime(fork, this.timerRuns.length === 0 ? startMsMax.call : startMsMax.timer);
  }

  private runAll(fork: Fork, mayRunTimers: boolean): void {
    this.beganMs = this.runner.sandbox.nowMs();
    const tenants = new Set(this.requests.flatMap((request) => request?.runs.map((ran) => ran?.call.tenantId) ?? []));
    const last = this.requests.findLastIndex((request) => request?.hasCalls !== false);
    for (let i = 0; i <= last; i++) {
      const request = this.requests[i] as Request | null;
      if (i > 0 && !this.hasTime(fork, startMsMax.request)) break;
      this.times.push({ startedMs: this.runner.sandbox.nowMs(), longestMs: 0 });
      this.started = i + 1;
      if (request !== null) this.runUnlessHalted(fork, request, this.op.requests[i] as ProposedRequest, tenants);
      else
        fork.fireTimers((due, recording) =>
          mayRunTimers && this.hasTimeForTimer(fork) ? this.runTimer(due, recording) : undefined,
        );
    }
    this.endedMs = this.runner.sandbox.nowMs();
  }

  private runUnlessHalted(fork: Fork, request: Request, proposed: ProposedRequest, tenants: Tenants): void {
    const { client, number = 0, floor = 0, isHalted = floor <= (this.halted.get(client) ?? -1) } = proposed;
    if (isHalted || !this.runRequest(fork, request, tenants)) this.halted.set(client, number);
  }

  /** Returns false if it has stopped at a call that halts the request. */
  private runRequest(fork: Fork, { body, runs }: Request, tenants: Tenants): boolean {
    const mayHalt = isInForce('halted-requests', this.op.version);
    for (const [i, command] of body.commands.entries()) {
      const ran = runs[i];
      if (ran === undefined && 'tenantId' in command && tenants.has(command.tenantId)) fork.apply(command);
      else if (ran === undefined || fork.needsNoRun(ran.call.tenantId, ran.key?.id)) fork.skip(1);
      else {
        const halts = mayHalt && body.chained?.[i] === true;
        if (!this.hasTime(fork, startMsMax.call)) return !halts;
        fork.record(ran.call.tenantId, (recording) => this.runCall(ran, recording).failure === undefined);
        if (halts && ran.ending === notRun) return false;
      }
    }
    return true;
  }

  private runCall(ran: Ran, recording: Recording): Ending {
    this.current = ran;
    const ending = this.runner.run(ran.call, recording, recording, this.op.timestamp);
    ran.recording = isRecorded(ending) ? recording : null;
    ran.ending = ending;
    this.resultBytes += ending.result.length;
    this.current = null;
    this.noteHandler();
    return ending;
  }

  private runTimer(due: DueCall, recording: Recording): TimerRun {
    const {
      tenantId,
      call: { name, input },
    } = due;
    const call: Call = { kind: 'mutation', tenantId, name, input, caller: timerCaller, seesReasons: true };
    const ran = new RanTimer(call, due, this.cronProgress(due));
    this.timerRuns.push(ran);
    this.runCall(ran, recording);
    return ran.logged();
  }

  /** One run stands for all due times that have passed. A schedule that this node cannot interpret ends with this run. */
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
