import { type UsageMeter, Work } from '@kimberlite/adapter';
import { type Hasher, ok, slowHandlerMs, utf8Length } from '@kimberlite/base';
import { encodeValue, toDate } from '@kimberlite/client/internal';
import { isCrowdedOut, type Reader, type Recording } from '@kimberlite/kernel';
import type { AnswerMoment, PresentEntry } from '@kimberlite/wire';
import { z } from 'zod';
import type { CallTiming } from '../../context.ts';
import { mutation } from '../../define-functions.ts';
import { type Functions, isRejection, type Mutation, type Query } from '../../definition.ts';
import { editionHas } from '../../editions.ts';
import { guardedParts } from '../../guards.ts';
import { isAsync } from '../../middleware.ts';
import { writeAnswer } from './answer-writer.ts';
import { Attempts, timeoutMsMax } from './attempts.ts';
import { batchCall, runBatch } from './batch.ts';
import { type Call, type Ending, notRun } from './call.ts';
import { denialOf, mayCall, timerCaller } from '../callers/callers.ts';
import { auditCall, runAudit } from './channel-audit.ts';
import { misuseOf, runChannel } from './channel-call.ts';
import { ColdReads, diskWaitMsMax } from './cold-reads.ts';
import { DerivedIds } from '../callers/derived-ids.ts';
import {
  handlerMsMax,
  handlerSlackMs,
  inlineWorkMax,
  queryResultBytesMax,
  resultLengthMax,
  shortened,
} from '../sandbox/limits.ts';
import { ModuleChannels } from './module-channels.ts';
import { ModuleTables } from '../tables/module-tables.ts';
import { parseInput } from '../input/parse-input.ts';
import { leaving } from './pausing-reader.ts';
import type { FunctionRun, Sandbox, SegmentReads } from '../sandbox/ports.ts';
import { type Problem, Session } from '../tables/session.ts';
import { StartedCalls } from '../callers/started-calls.ts';
import { Transaction } from './transaction.ts';

export interface FunctionRunnerOptions {
  readonly sandbox: Sandbox;
  readonly hasher: Hasher;
  /** Receives each run of a known function, outside the sandbox. */
  readonly observe?: (run: FunctionRun) => void;
  /**
   * Called inside the sandbox before a known function's input is validated and its handler runs. Returns null to
   * proceed, a reason to refuse the call, or `isHeld` to postpone it.
   */
  readonly beforeRun?: (name: string) => string | { readonly isHeld: true } | null;
  /** Called before a further attempt, which may block the process for this long. */
  readonly mayBlock?: (timeoutMs: number) => void;
  /**
   * Returns the host's controls for disk reads. They are needed if the sandbox can terminate a handler in the middle of
   * reading a segment.
   */
  readonly reads?: () => SegmentReads;
  /**
   * The work after which a query function's run is abandoned at its next query, which then continues in slices. The
   * simulator's small tables need a lower value than the default.
   */
  readonly inlineWorkMax?: number;
  /** Receives what each tenant's functions and live queries cost. */
  readonly meter?: UsageMeter | undefined;
}

interface Running {
  readonly call: Call;
  readonly site: string;
  readonly session: Session;
  readonly startedMs: number;
  readonly work: Work;
}

/**
 * The built-in mutation `_schedule`, which the SDK's `Tenant.schedule` calls. It runs on the node, because only nodes
 * know the module and can interpret a cron schedule.
 */
const scheduleCall = mutation(
  z.object({
    timer: z.string(),
    timing: z.record(z.string(), z.unknown()),
    name: z.string(),
    input: z.unknown().optional(),
  }),
  ({ tx }, { timer, timing, name, input }) => tx.schedule(timer, timing as CallTiming, name, input),
  { role: 'admin' },
);

const builtIn = new Map<string, Functions[string]>([
  ['_schedule', scheduleCall],
  ['_batch', batchCall],
  ['_channel', auditCall],
]);

/** The file of a stack frame, without its line and column. */
const fileOf = (frame: string): string => /([^\s(]+):\d+:\d+\)?$/.exec(frame)?.[1] ?? frame;

function describeError(error: unknown, site: string): NonNullable<FunctionRun['error']> {
  try {
    const { message = String(error), stack } = (error ?? {}) as Partial<Error>;
    const frames = stack?.split('\n').filter((line) => line.startsWith('    at ')) ?? [];
    const own = frames.find((frame) => fileOf(frame) === fileOf(site));
    return { message: shortened(String(message)), site: own?.trim() ?? site, stack };
  } catch {
    return { message: 'the handler threw a value that cannot be shown', site };
  }
}

const waitedTooLong = `it waited for the disk for more than ${diskWaitMsMax} ms; read less in one call, or raise cacheBytes`;

/** Thrown to abandon a batch when `beforeRun` holds back one of its queries. The whole batch runs again later. */
const heldPart = new Error('a query of the batch is held');

const returnedPromise = (): TypeError => new TypeError('the handler returned a promise; handlers must be synchronous');

function runPart(definition: Mutation | Query, { part }: Call, context: never, input: never): unknown {
  const parts = part && guardedParts(definition.handler);
  if (part?.type === 'guard') return parts?.guard(context, input);
  return parts === undefined ? definition.handler(context, input) : parts.handler(context, input);
}

function checkSize(result: string, isOfQuery: boolean): void {
  if (result.length <= resultLengthMax) return;
  const [size, unit, limit] = isOfQuery
    ? [utf8Length(result), 'bytes', queryResultBytesMax]
    : [result.length, 'characters', resultLengthMax];
  if (size > limit)
    throw new RangeError(`the result has ${size} ${unit} as JSON, over the limit of ${limit}; return less`);
}

export function encodeReturned(returned: unknown, kind: Call['kind'], answersAt?: AnswerMoment): Ending {
  if (typeof (returned as Partial<PromiseLike<unknown>> | null)?.then === 'function') {
    // The async handler will throw at its next use of `tx`. Catch that, so that it does not end the process.
    Promise.resolve(returned).catch(() => undefined);
    throw returnedPromise();
  }
  const isRejected = isRejection(returned);
  let result: string;
  try {
    const answer = answersAt === undefined || isRejected ? null : writeAnswer(returned, answersAt);
    if (answer !== null) return { result: '', answer };
    result = encodeValue(isRejected ? { code: returned.code, details: returned.details } : returned);
  } catch (error) {
    throw new TypeError(`the result cannot be sent: ${(error as Error).message}`);
  }
  checkSize(result, kind === 'query' && !isRejected);
  return isRejected ? { result, failure: 'FunctionRejected' } : { result };
}

/** Holds the module, and runs one call at a time. */
export class FunctionRunner {
  readonly sandbox: Sandbox;
  readonly hasher: Hasher;
  readonly inlineWorkMax: number;
  readonly coldReads: ColdReads;
  readonly meter: UsageMeter | undefined;
  readonly startedCalls = new StartedCalls();
  /** @internal */
  channels: ModuleChannels;
  /** Lists who is present in a room. The host replaces it. @internal */
  presentIn: (room: string) => readonly PresentEntry[] = () => [];
  /** The number of modules that have been loaded. */
  loads = 0;
  /** Whether the module's edition retries a timer whose mutation fails. */
  retriesTimers = false;
  /** The time of the latest run, without entering the sandbox and without stalls of the host. */
  lastRunMs = 0;
  private enteredMs = 0;
  private readonly attempts = new Attempts();
  /** For each function, how many of its runs in a row were slow. */
  private readonly slowRuns = new Map<string, number>();
  private readonly observe: FunctionRunnerOptions['observe'];
  private readonly beforeRun: FunctionRunnerOptions['beforeRun'];
  private readonly mayBlock: FunctionRunnerOptions['mayBlock'];
  private functions: ReadonlyMap<string, Functions[string]> | null = null;
  /** The runs that `observe` has yet to receive. */
  private finished: FunctionRun[] = [];
  /** The call whose handler is running, or was when it was terminated. */
  private running: Running | null = null;
  private now: { readonly timestamp: number; readonly date: Date } | null = null;
  private tables = new ModuleTables({});

  constructor({
    sandbox,
    hasher,
    observe,
    beforeRun,
    mayBlock,
    reads,
    meter,
    inlineWorkMax: workMax = inlineWorkMax,
  }: FunctionRunnerOptions) {
    this.sandbox = sandbox;
    this.hasher = hasher;
    this.channels = new ModuleChannels({}, hasher);
    this.meter = meter;
    this.coldReads = new ColdReads(() => sandbox.nowMs(), reads);
    this.inlineWorkMax = workMax;
    this.observe = observe;
    this.beforeRun = beforeRun;
    this.mayBlock = mayBlock;
  }

  /** Replaces the module for all later calls. `problemOfFunctions` must have accepted it. */
  load(functions: Functions): void {
    this.functions = new Map(Object.entries(functions));
    this.tables = new ModuleTables(functions);
    this.channels = new ModuleChannels(functions, this.hasher);
    this.loads += 1;
    this.retriesTimers = editionHas(functions, 'retried-timers');
  }

  /** @internal */
  readonly find = (name: string): Functions[string] | undefined => this.functions?.get(name);

  private definitionOf(name: string): Functions[string] | undefined {
    return builtIn.get(name) ?? this.find(name);
  }

  /** Whether the function needs a higher role than the caller has. */
  denies({ name, caller, isInternal }: Call): boolean {
    const definition = this.definitionOf(name);
    return definition !== undefined && isInternal !== true && !mayCall(caller, definition);
  }

  /** Whether visitors may call the function. */
  isPublic(name: string): boolean {
    // The built-in queries are public, because each function that they name is checked when it runs.
    return this.definitionOf(name)?.public === true;
  }

  /**
   * Returns a JSON object that maps the name of each function that a client can call to its kind. With `showsAll`, it
   * also includes internal and timer-only functions.
   */
  describe(showsAll = false): string {
    const open = [...(this.functions ?? [])].filter(
      ([, { kind, role }]) => kind !== 'route' && (showsAll || (role !== 'timer' && role !== 'internal')),
    );
    return JSON.stringify(Object.fromEntries(open.map(([name, { kind }]) => [name, kind])));
  }

  /**
   * Runs `work`, in which each call must start within `startMs`. If a handler has to be terminated, or its reads stop
   * it, returns how its call ended. Whatever `work` was changing is then in an unknown state.
   */
  guard(work: () => void, kind: Call['kind'], startMs: number): Ending | null {
    const { sandbox } = this;
    const enteredMs = (this.enteredMs = sandbox.nowMs());
    const wantedMs = this.attempts.timeoutMs(kind, enteredMs);
    const usualMs = Math.max(startMs + handlerMsMax + handlerSlackMs, wantedMs);
    const timeoutMs = Math.min(usualMs + this.coldReads.enter(kind), timeoutMsMax);
    if (wantedMs > 0 || timeoutMs > usualMs) this.mayBlock?.(timeoutMs);
    const outer = this.meter?.current ?? null;
    let end: ReturnType<Sandbox['run']> | Problem;
    try {
      end = sandbox.run(work, timeoutMs);
    } catch (error) {
      end = { error };
    }
    if (this.meter?.current !== outer) this.meter?.enter(outer);
    let ending: Ending | null = null;
    if (this.coldReads.leave(end === 'timed-out' || end === 'stalled' ? timeoutMs : null)) {
      // Report the run as slow, which delays the caller's next call. Other callers then go first, and a lost segment
      // has time to arrive.
      this.lastRunMs = Math.max(slowHandlerMs, sandbox.nowMs() - (this.running?.startedMs ?? enteredMs));
      ending = notRun;
    } else if (typeof end === 'object') {
      const { error } = end;
      // A handler's stack overflow in the middle of a write can leave the fork unusable, and cause later errors. If no
      // handler is running or has failed, the error is a bug of the node.
      if (this.running === null && this.finished.every(({ outcome }) => outcome !== 'failed')) throw error;
      if (this.running !== null) ending = this.failed(this.running.call, describeError(error, this.running.site), 0);
    } else if (this.running !== null) {
      const cpuMs = sandbox.cpuMs?.() ?? (end === 'stalled' ? 0 : Number.MAX_SAFE_INTEGER);
      ending = this.terminated(this.running, enteredMs, timeoutMs, cpuMs);
    }
    if (this.running !== null && ending !== null) this.reportMutation(this.running, ending);
    if (this.running !== null) this.running.session.isOpen = false;
    this.running = null;
    return ending;
  }

  /** Reports a slow mutation. It is not counted as a call here, because that happens when it is applied. */
  private reportMutation({ call, work, session }: Running, { failure }: Ending): void {
    if (call.kind !== 'mutation' || this.meter === undefined || work.tookMs < this.meter.slowMs) return;
    const { id: subject, issuer, role } = call.caller;
    work.caller = { subject, issuer, role };
    work.commands = session.recording?.parts.map(ok);
    this.meter.reportIfSlow(work, session.problem?.rejected?.error.code ?? failure);
  }

  /** Passes the finished runs to `observe`. Call it after every call of `guard`. */
  report(): void {
    for (const run of this.finished.splice(0)) this.observe?.(run);
  }

  /**
   * Decides how a terminated call ends. CPU time is known only for the whole stay in the sandbox, so the handler is
   * charged in proportion to its share of the elapsed time.
   */
  private terminated(running: Running, enteredMs: number, timeoutMs: number, cpuMs: number): Ending {
    const { call, site, session, startedMs } = running;
    const nowMs = this.sandbox.nowMs();
    this.lastRunMs = nowMs - startedMs;
    const ownShare = nowMs > enteredMs ? (nowMs - startedMs - session.databaseMs(nowMs)) / (nowMs - enteredMs) : 1;
    if (this.attempts.noteTermination(call, { timeoutMs, cpuMs, ownMs: cpuMs * ownShare }, nowMs)) return notRun;
    const message = `the handler ran for more than ${handlerMsMax} ms and was terminated`;
    return { ...this.failed(call, { message, site }, nowMs - startedMs), isTerminated: true };
  }

  /** Runs a call inside `guard`. A mutation's reader is its recording. */
  run(call: Call, reader: Reader, recording: Recording | null, timestamp: number): Ending {
    const { kind, name, tenantId } = call;
    this.lastRunMs = 0;
    const definition = this.definitionOf(name);
    if (definition?.kind !== kind) return this.missing(call);
    const { coldReads } = this;
    coldReads.chargeTo(call);
    const refusal = this.beforeRun?.(name) ?? (coldReads.isSpent ? waitedTooLong : null);
    if (refusal !== null) {
      if (typeof refusal !== 'string') return this.postpone();
      coldReads.noteEnded();
      return { isTerminated: true, ...this.failed(call, { message: refusal, site: definition.site }, 0) };
    }
    const startedMs = this.sandbox.nowMs();
    const session = new Session(reader, recording, this.sandbox.nowMs, this.tables);
    if (call.identity !== undefined) session.ids = new DerivedIds(call.identity);
    const work = call.work ?? new Work(call.caller === timerCaller ? 'timer' : 'function', tenantId);
    work.name = name;
    this.running = { call, site: definition.site, session, startedMs, work };
    const outer = this.meter?.enter(work, startedMs) ?? null;
    let ending: Ending | Problem;
    try {
      ending = this.attempt(definition, call, session, timestamp);
    } catch (error) {
      ending = isRejection(error) ? encodeReturned(error, kind) : { error };
    }
    session.isOpen = false;
    // If a disk read failed, abandon the run even if the handler caught the exception. Its result is unreliable, and a
    // write may be half done.
    if (coldReads.unavailable !== null) throw coldReads.unavailable;
    ending = session.problem ?? ending;
    const tookMs = this.sandbox.nowMs() - startedMs;
    this.meter?.enter(outer, startedMs + tookMs);
    this.lastRunMs = this.withoutStall(name, startedMs, tookMs);
    if ('error' in ending) ending = this.endWith(ending, call, this.running, tookMs);
    else {
      const outcome =
        ending.failure === undefined ? 'ok' : ending.failure === 'FunctionRejected' ? 'rejected' : 'refused';
      this.finished.push({ name, kind, tenantId, outcome, tookMs });
    }
    this.reportMutation(this.running, ending);
    this.attempts.forget(call);
    if (ending !== notRun) coldReads.noteEnded();
    this.running = null;
    return ending;
  }

  /**
   * Ends this attempt, so that the call runs again later. The caller is delayed as after a slow handler, so that its
   * attempts do not keep the node busy.
   */
  private postpone(): Ending {
    this.lastRunMs = slowHandlerMs;
    return notRun;
  }

  /**
   * The time to charge for a run. A slow run is charged only its CPU time, because a busy host makes any run slow now
   * and then. From the third slow run in a row, the full time counts: the function itself is then blocking the process.
   */
  private withoutStall(name: string, startedMs: number, tookMs: number): number {
    if (tookMs < slowHandlerMs) {
      if (this.slowRuns.size > 0) this.slowRuns.delete(name);
      return tookMs;
    }
    const slowRuns = (this.slowRuns.get(name) ?? 0) + 1;
    this.slowRuns.set(name, slowRuns);
    // Subtract the time before this run, because `cpuMs` counts from entering the sandbox.
    const cpuMs = (this.sandbox.cpuMs?.() ?? Infinity) - (startedMs - this.enteredMs);
    return slowRuns >= 3 ? tookMs : Math.max(0, Math.min(tookMs, cpuMs));
  }

  private attempt(definition: Mutation | Query, call: Call, session: Session, timestamp: number): Ending {
    const { name, caller, tenantId } = call;
    if (call.isRevoked === true || session.recording?.isSignedOut(call.signIn) === true)
      return { result: 'the token was revoked while the call waited; get a new one', failure: 'PermissionDenied' };
    const denial = call.isInternal === true ? null : denialOf(name, caller, definition);
    if (denial !== null) return { result: denial, failure: 'PermissionDenied' };
    // Never start an async handler: the code after its first `await` would run outside the sandbox, without a time
    // limit.
    if (isAsync(definition.handler)) throw returnedPromise();
    const channel = this.channels.find(definition);
    const misuse = misuseOf(call, channel);
    if (misuse !== null) return { result: misuse, failure: 'InvalidCommand' };
    const input = parseInput(definition.input, call.input);
    if (!input.ok) {
      return call.listsFields === true
        ? { result: JSON.stringify(input.error), failure: 'InvalidInput' }
        : { result: input.error.message, failure: 'InvalidCommand' };
    }
    if (definition === batchCall)
      return encodeReturned(
        runBatch(call, input.value as never, (part) => this.attemptPart(part, session, timestamp)),
        'query',
      );
    if (definition === auditCall)
      return runAudit(call, input.value as never, session.reader, (part) => this.attemptPart(part, session, timestamp));
    const tx = new Transaction(session, this, timestamp, caller, this.sandbox);
    const context =
      definition.kind === 'query' ? { tx, caller, tenantId } : { tx, caller, tenantId, now: this.dateOf(timestamp) };
    const returned: unknown =
      channel === undefined
        ? runPart(definition, call, context as never, input.value as never)
        : runChannel(this, channel, definition as Query, call, context as never, input.value);
    return encodeReturned(returned, call.kind, call.answersAt);
  }

  private attemptPart(call: Call, session: Session, timestamp: number): Ending {
    const definition = this.find(call.name);
    if (definition?.kind !== 'query') return this.missing(call);
    if (this.running !== null) (this.running.work.parts ??= new Set()).add(call.name);
    const refusal = this.beforeRun?.(call.name) ?? null;
    if (refusal !== null) throw typeof refusal === 'string' ? new Error(refusal) : heldPart;
    try {
      return this.attempt(definition, call, session, timestamp);
    } catch (error) {
      if (isRejection(error)) return encodeReturned(error, 'query');
      // Record where the handler was defined, so that the logged error names its line.
      if (this.running !== null) this.running = { ...this.running, site: definition.site };
      throw error;
    }
  }

  /**
   * The op's timestamp as a Date. Calls share one object unless a handler mutates it, because a Date that keeps
   * microseconds is costly to create.
   */
  private dateOf(timestamp: number): Date {
    if (this.now?.timestamp !== timestamp || this.now.date.getTime() !== Math.floor(timestamp / 1000))
      this.now = { timestamp, date: toDate(timestamp) };
    return this.now.date;
  }

  private endWith({ error, rejected }: Problem, call: Call, { site }: Running, tookMs: number): Ending {
    if (error === leaving) return notRun;
    if (error === heldPart) return this.postpone();
    if (rejected !== undefined && isCrowdedOut(rejected.error)) return notRun;
    const described = describeError(error, site);
    if (call.name === '_schedule' && rejected?.isWrite !== true)
      return { result: described.message, failure: 'InvalidCommand' };
    const ending = this.failed(
      call,
      rejected?.isWrite === true ? { rejectedWrite: true, ...described } : described,
      tookMs,
    );
    // If the kernel rejected a write, `Conflict` is only a placeholder. The caller gets the kernel's rejection instead,
    // which is either logged with the run or recurs when the write is applied.
    return rejected?.isWrite === true ? { result: '', failure: 'Conflict' } : ending;
  }

  /** Reports a failure. */
  failed(
    { name, kind, tenantId, seesReasons }: Call,
    error: NonNullable<FunctionRun['error']>,
    tookMs: number,
  ): Ending {
    this.finished.push({ name, kind, tenantId, outcome: 'failed', tookMs, error });
    const reason = seesReasons ? `: ${error.message}` : "; see the node's log";
    return { result: `the function "${name}" failed and changed nothing${reason}`, failure: 'FunctionFailed' };
  }

  /** Reports a failure that no line of the handler has caused. */
  failedOutside(call: Call, message: string, tookMs = 0): Ending {
    return this.failed(call, { message, site: this.find(call.name)?.site ?? '' }, tookMs);
  }

  /** Reports a mutation that has run but does not fit into a request. */
  tooLarge(call: Call, bytesMax: number): Ending {
    const message = `its reads, writes and result exceed the limit of ${bytesMax} bytes; write less in one call`;
    const at = this.finished.findIndex(({ name, outcome }) => name === call.name && outcome === 'ok');
    const [counted] = at < 0 ? [] : this.finished.splice(at, 1);
    return this.failedOutside(call, message, counted?.tookMs);
  }

  /** Reports that the disks, or the heap if it is given, have no space for what the latest run has written. */
  refuseGrowth(neededBytes: number = 0, heap?: { readonly usedBytes: number; readonly limitBytes: number }): Ending {
    const run = this.finished.pop();
    if (run !== undefined) this.finished.push({ ...run, outcome: 'refused', full: heap ? 'heap' : 'disk' });
    return { result: heap ? `heap ${heap.usedBytes} ${neededBytes} ${heap.limitBytes}` : '', failure: 'DiskFull' };
  }

  /**
   * The failure for a call that matches no function of its kind. An internal function is reported as denied instead,
   * because clients do not learn its kind and always call it as a mutation.
   */
  private missing(call: Call): Ending {
    const other = this.find(call.name);
    const denial =
      other?.role === 'internal' && call.isInternal !== true ? denialOf(call.name, call.caller, other) : null;
    if (denial !== null) return { result: denial, failure: 'PermissionDenied' };
    return { result: this.whyMissing(call), failure: 'FunctionNotFound' };
  }

  private whyMissing({ kind, name }: Call): string {
    if (this.functions === null) return 'this node has no functions; start every node with --functions';
    if (this.find(name)?.kind === 'action')
      return `"${name}" is an action, not a ${kind}; calling an action needs the SDK of release 0.4.0 or later`;
    return `the node's module has no ${kind} named ${JSON.stringify(shortened(name).slice(0, 64))}`;
  }
}
