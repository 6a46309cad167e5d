import { Share, YoungMap } from '@kimberlite/base/internal';
import type { CallFailure } from '@kimberlite/client';
import { type Answer, errorAnswer, stoppingMessage } from '@kimberlite/node-base/answers';
import { resultBytesOf } from '@kimberlite/node-base/encoded-answer';
import { expire } from '@kimberlite/node-base/expire';
import type { ActionProcess, ProcessEvents } from './action-process.ts';
import {
  actionMemoryBytesDefault,
  heldBytesMax,
  lateStartMsMax,
  paceMs,
  routeMemoryShare,
  runBytes,
  signOutGraceMs,
  tokenCheckMs,
  waitMsMax,
} from './protocol/limits.ts';
import type { FromExecutor, Question, Reply, ResponsePart, RunEnd, SentToExecutor } from './protocol/messages.ts';
import { RouteMemory } from './route-memory.ts';
import { Run, type RunRequest } from './run.ts';
import { WaitingRuns } from './shares.ts';
import { Supervisor } from './supervisor.ts';

export interface RunHandle {
  readonly ended: Promise<RunEnd>;
  /** Ends the run, and fires its signal. */
  readonly abort: (message: string) => void;
  /** Asks a route for the next chunk of its response. */
  readonly more: () => void;
  /** The caller has gone. A run that has begun goes on, because stopping it could leave its work half done. */
  readonly left: () => void;
}

export interface ActionRunsOptions extends Pick<ProcessEvents, 'uncaught' | 'ended'> {
  readonly runsMax: number;
  /** The origin of the first name in `domains`. */
  readonly origin?: string | undefined;
  /** The memory limit of each child process that runs actions and routes. */
  readonly memoryBytes?: number | undefined;
  /** Handles a handler's request for a call, a token or a secret. Never rejects. */
  readonly answer: (request: RunRequest, question: Question) => Promise<Reply>;
  readonly observe: (request: RunRequest, end: RunEnd, tookMs: number) => void;
}

export const tooManyRuns = 'this node has too many waiting actions and routes; try again shortly';

const tooManyUnread = (): Answer => {
  const message = 'the handler has run, but this node holds too many unread responses; try again shortly';
  return errorAnswer({ code: 'Overloaded', message, outcome: 'unknown', retryable: false }, 503);
};

const tokenExpired = 'the token has expired; get a new one';

/** Waiting runs that begin in one event-loop iteration. */
const beginsPerIteration = 64;

const bytesOf = ({ job: { input }, route }: RunRequest): number =>
  runBytes + (typeof input === 'string' ? input.length : (route?.body?.length ?? 0));

/**
 * Whether the run's own mutation may have signed its caller out. The run may then finish its response, but not make
 * calls, sign tokens or read its request.
 */
const mayHaveSignedOut = ({ asking, mutatedMs }: Run): boolean =>
  asking > 0 || performance.now() - mutatedMs < signOutGraceMs;

/** The route of `kimberlite/better-auth` has this mark. */
const endsSessionsMark = Symbol.for('kimberlite.endsSessions');

/**
 * Whether better-auth's route may keep calling functions although its caller's token was just signed out. better-auth
 * makes further calls after deleting a session, as when it deletes a user, and aborting would leave that work half
 * done. This is safe because the route is public and takes its authority from the cookie, and its recent mutation has
 * shown that the token was valid.
 */
const mayFinishSignOut = ({ definition, mutatedMs }: Run): boolean =>
  endsSessionsMark in definition && performance.now() - mutatedMs < signOutGraceMs;

const hasExpired = ({ expiresAtMs }: Run, graceMs = 0): boolean =>
  expiresAtMs !== undefined && Date.now() - graceMs >= expiresAtMs;

function messageOf(run: number, question: number, reply: Reply): SentToExecutor {
  const result = reply.ok && typeof reply.value !== 'string' ? reply.value.result : undefined;
  if (result !== undefined && result.type !== 'failure') {
    const isQuery = result.type === 'answer';
    const { position, timestamp } = isQuery ? result.answer : result.outcome;
    const payload = isQuery
      ? (resultBytesOf(result) ?? result.answer.rows[0]?.['json'])
      : (result.outcome.result as { row?: { json?: unknown } } | undefined)?.row?.json;
    if (typeof payload === 'string' || Buffer.isBuffer(payload))
      return { type: 'returned', run, question, isQuery, position, timestamp, payload };
  }
  return { type: 'reply', run, question, reply };
}

export function failureOf(reply: Reply): CallFailure | null {
  if (!reply.ok) return reply.error;
  return typeof reply.value !== 'string' && reply.value.result.type === 'failure' ? reply.value.result.failure : null;
}

/** Returns why the run must be aborted instead of receiving this reply, or null to deliver the reply. */
function reasonToEnd({ account, holder }: RunRequest, asked: Question, reply: Reply): string | null {
  const failure = failureOf(reply);
  if (failure === null) return null;
  // Abort a background action (one that a mutation started) if its tenant is frozen or has moved. If its handler saw
  // the error, it would use up an attempt or give up its work.
  if (account.tenant === 'started' && ['TenantFrozen', 'TenantMoved'].includes(failure.code))
    return 'its tenant is frozen or has moved';
  // End the run if its caller's own token was refused: the primary learns of a revocation before this node does.
  const usesOwnToken = holder?.isPerCall === true && (asked.type !== 'call' || asked.token === undefined);
  return usesOwnToken && failure.code === 'Unauthenticated' ? failure.message : null;
}

/** Admits, queues and times the runs of a node's actions and routes. */
export class ActionRuns {
  readonly supervisor: Supervisor;
  readonly slots: Share;
  readonly bytes = new Share(heldBytesMax);
  readonly memory: RouteMemory;
  private readonly options: ActionRunsOptions;
  private readonly runs = new YoungMap<number, Run>();
  private readonly queue: WaitingRuns<Run>;
  private readonly tokenChecks = setInterval(() => {
    for (const run of this.runs.values()) if (run.begun !== null) this.keepsAccess(run, mayHaveSignedOut(run));
    this.memory.age();
  }, tokenCheckMs).unref();
  /** Tries the waiting runs again, because one may become admissible merely as time passes. */
  private readonly retry = setTimeout(() => this.schedule(), paceMs.min).unref();
  private lastId = 0;
  private isScheduled = false;
  private isStopping = false;
  private drained: () => void = () => {};

  constructor(options: ActionRunsOptions) {
    this.options = options;
    this.slots = new Share(options.runsMax);
    this.memory = new RouteMemory(routeMemoryShare * (options.memoryBytes ?? actionMemoryBytesDefault));
    this.queue = new WaitingRuns<Run>(this.memory.kindOf);
    this.supervisor = new Supervisor({
      ready: () => this.schedule(),
      message: (message) => this.receive(message),
      lost: (id, end) => this.end(id, end),
      uncaught: options.uncaught,
      ended: options.ended,
    });
  }

  get waiting(): number {
    return this.queue.size;
  }

  submit(request: RunRequest): RunHandle {
    const id = ++this.lastId;
    const { account, job } = request;
    const ended = new Promise<RunEnd>((resolve) => {
      const fits = bytesOf(request) <= this.bytes.available(account);
      const run = new Run(id, request, resolve);
      this.runs.set(id, run);
      this.bytes.add(account, bytesOf(request));
      if (this.isStopping || !fits) return this.abort(id, this.isStopping ? stoppingMessage : tooManyRuns);
      const isNext = this.queue.size === 0 && this.supervisor.isReady && this.slots.available(account) > 0;
      if (isNext && this.memory.admits(run)) return this.begin(run);
      const late = `"${job.name}" could not start within ${waitMsMax} ms; try again shortly`;
      run.timer = setTimeout(() => this.abort(id, late), waitMsMax);
      this.queue.add(run);
      this.schedule();
    });
    const process = (): ActionProcess | undefined => this.runs.get(id)?.begun?.process;
    return {
      ended,
      abort: (message) => this.abort(id, message),
      more: () => process()?.send({ type: 'more', run: id }),
      left: () => (process() ? process()?.send({ type: 'left', run: id }) : this.abort(id, 'its caller has gone')),
    };
  }

  /** Gives the runs that have begun this long to end, and then ends every process. */
  async stop(graceMs: number): Promise<void> {
    this.isStopping = true;
    for (const { id, begun } of this.runs.values()) if (begun === null) this.abort(id, stoppingMessage);
    if (this.runs.size > 0 && graceMs > 0)
      await Promise.race([new Promise<void>((resolve) => (this.drained = resolve)), expire(graceMs)]);
    for (const id of this.runs.keys()) this.abort(id, 'its node has stopped');
    clearInterval(this.tokenChecks);
    clearTimeout(this.retry);
    this.supervisor.replace(null);
  }

  private schedule(): void {
    if (this.isScheduled || this.queue.size === 0) return;
    this.isScheduled = true;
    setImmediate(() => {
      this.isScheduled = false;
      for (let i = 0; i < beginsPerIteration; i++) {
        const run = this.supervisor.isReady
          ? this.queue.take(this.slots, (next) => this.memory.admits(next))
          : undefined;
        if (run === undefined) return void this.retry.refresh();
        this.begin(run);
      }
      this.schedule();
    });
  }

  private begin(run: Run): void {
    if (!this.keepsAccess(run)) return;
    const { id, job, account } = run;
    if (hasExpired(run, lateStartMsMax))
      return this.end(id, { type: 'notRun', message: tokenExpired, code: 'Unauthenticated' });
    const { timeoutMs } = run.definition;
    clearTimeout(run.timer);
    run.timer = setTimeout(
      () => run.isPulling || this.abort(id, `it ran for more than its timeoutMs of ${timeoutMs}`, 'failed'),
      timeoutMs,
    );
    run.begun = { process: this.supervisor.assign(id), atMs: performance.now() };
    this.slots.add(account, 1);
    this.memory.begin(run);
    run.begun.process.send({ type: 'run', run: id, job, origin: this.options.origin, payload: run.route?.body });
  }

  private receive(message: FromExecutor): void {
    const run = this.runs.get(message.run);
    if (run === undefined) return;
    if (message.type === 'ended') return this.end(run.id, message.end);
    if (message.type === 'idle') return this.memory.noteIdle(run);
    if (message.type === 'spooled') return run.hasBody ? this.memory.noteSpooled(run) : undefined;
    if (message.type === 'dropped') return run.route?.refuse(tooManyUnread());
    run.finishesSignOut = 'asked' in message && message.asked.type !== 'sign' && mayFinishSignOut(run);
    if (!this.keepsAccess(run, run.finishesSignOut || (message.type === 'part' && mayHaveSignedOut(run)))) return;
    if (message.type === 'part') return this.respond(run, message);
    if (message.type === 'pull') return void this.pull(run);
    // Once the response has begun, allow no calls after the token's expiry. A stream of events could otherwise follow
    // the data indefinitely.
    if (run.hasHead && hasExpired(run)) return this.abort(run.id, tokenExpired);
    const { question, asked } = message;
    // While `asking` is above zero, the run survives its caller's sign-out. So count only calls made with the caller's
    // own token: the primary refuses those after a revocation, so they cannot leak later data.
    const own = Number(asked.type === 'call' && asked.token === undefined);
    run.asking += own;
    void this.options.answer(run, asked).then((reply) => {
      run.asking -= own;
      if (reply.ok && typeof reply.value !== 'string' && reply.value.result.type === 'outcome')
        run.mutatedMs = performance.now();
      const reason = reasonToEnd(run, asked, reply);
      if (reason !== null) this.abort(run.id, reason);
      else run.begun?.process.send(messageOf(run.id, question, reply));
    });
  }

  private respond(run: Run, part: ResponsePart): void {
    const isFirst = !run.hasBody && (part.isLast || part.payload.length > 0);
    run.hasHead = true;
    run.hasBody ||= isFirst;
    if (run.hasBody && !this.memory.hold(run, part.heldBytes, isFirst, part.spooledBytes))
      return run.route?.refuse(tooManyUnread());
    run.route?.respond(part);
    if (part.end !== undefined) this.end(run.id, part.end);
    else if (isFirst) this.schedule();
  }

  private async pull(run: Run): Promise<void> {
    run.isPulling = true;
    const payload = await run.route?.pull();
    if (!this.runs.has(run.id) || !this.keepsAccess(run)) return;
    run.isPulling = false;
    run.timer?.refresh();
    run.begun?.process.send({ type: 'body', run: run.id, payload });
  }

  /** Ends the run and returns false if its caller has lost its access. */
  private keepsAccess({ id, begun, lapsed }: Run, ignoresSignOut = false): boolean {
    const message = lapsed?.(ignoresSignOut) ?? null;
    if (message === null) return true;
    if (begun === null) this.end(id, { type: 'notRun', message, code: 'Unauthenticated' });
    else this.abort(id, message);
    return false;
  }

  private abort(id: number, message: string, type: 'interrupted' | 'failed' = 'interrupted'): void {
    const begun = this.runs.get(id)?.begun;
    begun?.process.send({ type: 'abort', run: id, message });
    this.end(id, { type: begun ? type : 'notRun', message });
  }

  private end(id: number, end: RunEnd): void {
    const run = this.runs.get(id);
    if (run === undefined) return;
    const { account, begun } = run;
    this.runs.delete(id);
    clearTimeout(run.timer);
    this.bytes.add(account, -bytesOf(run));
    if (begun === null) this.queue.delete(run);
    else {
      this.slots.add(account, -1);
      this.memory.end(run);
      this.supervisor.release(begun.process, id);
      this.schedule();
    }
    this.options.observe(run, end, begun === null ? 0 : performance.now() - begun.atMs);
    run.resolve(end);
    if (this.runs.size === 0) this.drained();
  }
}
