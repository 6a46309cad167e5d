import { setMaxListeners } from 'node:events';
import { err, requestBodyBytesMax } from '@kimberlite/base';
import { decodeByWalk, encodeInput, finishCall, KimberliteError } from '@kimberlite/client/internal';
import type { ActionCallOptions, ActionContext, Functions } from '@kimberlite/functions';
import { CallKeys, editionHas, withClaims } from '@kimberlite/functions/runtime';
import { callsPerRunMax } from '../protocol/limits.ts';
import type { CallReply, FromExecutor, Job, Question, Reply, Returned, Seen } from '../protocol/messages.ts';

const callOptions = ['idempotencyKey', 'retryRejected', 'token'];

/** Rejects unknown options. Ignoring a misspelled one could let a mutation commit twice, or run as another user. */
function checkOptions(options: ActionCallOptions): void {
  for (const name of Object.keys(options)) {
    if (!callOptions.includes(name))
      throw new TypeError(`call: ${name} is not an option; valid options are ${callOptions.join(', ')}`);
  }
  const { idempotencyKey: key, retryRejected = false, token } = options;
  if (key !== undefined && (typeof key !== 'string' || key === ''))
    throw new TypeError('call: idempotencyKey must be text that is not empty');
  if (typeof retryRejected !== 'boolean') throw new TypeError('call: retryRejected must be true or false');
  if (typeof (token ?? '') !== 'string') throw new TypeError('call: token must be text, or null for a visitor');
}

function valueOf(reply: Reply): CallReply | string {
  if (reply.ok) return reply.value;
  throw new KimberliteError(reply.error);
}

/**
 * `kimberlite/better-auth` finds the run under this key of `signToken`, which survives any copying of a context. Do not
 * rename the methods `editionHas` and `derivedSecret`: deployed applications bundle older copies of that package, which
 * call them.
 */
const runMark = Symbol.for('kimberlite.run');

const getSignal = Symbol('getSignal');

/**
 * The `signal` accessor, which all contexts share. V8 puts accessors into the old generation, so a separate one for
 * each run would keep that whole run in memory.
 */
const lazySignal: PropertyDescriptor & ThisType<{ [getSignal]: () => AbortSignal }> = {
  enumerable: true,
  configurable: true,
  get(): AbortSignal {
    return this[getSignal]();
  },
  set(own: AbortSignal): void {
    this[getSignal] = () => own;
  },
};

/** What a handler can do during one run. */
export class RunContext {
  readonly context: ActionContext;
  seen: Seen = { position: 0, timestamp: 0 };
  /** The calls of mutations that have committed, or still may. */
  writes = 0;
  /** The errors with which `call` has thrown the rejections of queries. */
  rejections: WeakSet<KimberliteError> | undefined;
  private readonly id: number;
  private readonly job: Job;
  private readonly functions: Functions;
  private readonly send: (message: FromExecutor) => void;
  private controller: AbortController | undefined;
  private readonly waiting = new Map<
    number,
    { replied: Promise<unknown>; resolve: (reply: Reply | Returned) => void }
  >();
  /** Requests to the node that wait because `callsPerRunMax` are already in flight. */
  private readonly unsent: FromExecutor[] = [];
  private keys: CallKeys | undefined;
  private lastQuestion = 0;
  /**
   * Set once the run has ended: the error that the handler gets for any further request to the node, such as a call.
   */
  private refusal: Reply | null = null;

  constructor(id: number, job: Job, functions: Functions, send: (message: FromExecutor) => void) {
    this.id = id;
    this.job = job;
    this.functions = functions;
    this.send = send;
    const { tenantId, caller, claims, runId, attempt } = job;
    const context: Omit<ActionContext, 'signal'> = {
      tenantId,
      caller: claims === undefined ? caller : withClaims(caller, claims),
      runId,
      attempt,
      call: (name, input, options = {}) => this.call(name, input, options),
      signToken: async (options) =>
        valueOf(
          (await this.ask({ type: 'sign', options: structuredClone(options), seenUs: this.seen.timestamp })) as Reply,
        ) as string,
    };
    (context.signToken as { [runMark]?: () => RunContext })[runMark] = () => this;
    Object.defineProperty(context, getSignal, { value: () => this.control().signal, writable: true });
    this.context = Object.defineProperty(context, 'signal', lazySignal) as ActionContext;
  }

  get isCalling(): boolean {
    return this.waiting.size > 0;
  }

  editionHas(change: Parameters<typeof editionHas>[1]): boolean {
    return editionHas(this.functions, change);
  }

  async derivedSecret(): Promise<string> {
    return valueOf((await this.ask({ type: 'secret' })) as Reply) as string;
  }

  replied(question: number, reply: Reply | Returned): void {
    this.waiting.get(question)?.resolve(reply);
    this.waiting.delete(question);
    const next = this.refusal === null ? this.unsent.shift() : undefined;
    if (next !== undefined) this.send(next);
  }

  abort(message: string): void {
    this.refusal = err({ code: 'Aborted', message, outcome: 'unknown', retryable: false });
    for (const question of this.waiting.keys()) this.replied(question, this.refusal);
    this.control().abort(new DOMException(message, 'AbortError'));
  }

  /** Waits for the calls that the handler has not awaited, and refuses later ones. */
  async finish(): Promise<void> {
    if (this.waiting.size > 0) await Promise.all([...this.waiting.values()].map(({ replied }) => replied));
    const message = `"${this.job.name}" has already returned; await the work that uses its context`;
    this.refusal ??= err({ code: 'Aborted', message, outcome: 'not-applied', retryable: false });
    for (const question of this.waiting.keys())
      this.replied(question, err({ code: 'Aborted', message, outcome: 'unknown', retryable: false }));
  }

  private control(): AbortController {
    if (this.controller === undefined) setMaxListeners(0, (this.controller = new AbortController()).signal);
    return this.controller;
  }

  private see({ position, timestamp }: Seen): void {
    if (position > this.seen.position) this.seen = { position, timestamp };
  }

  private async call(name: string, value: unknown, options: ActionCallOptions): Promise<unknown> {
    if (typeof name !== 'string') throw new TypeError('call: pass the name of a mutation or a query');
    const kind = this.functions[name]?.kind;
    if (kind === 'action' || kind === 'route')
      throw new TypeError(
        `call: the ${kind} "${name}" is not a mutation or a query; share its code as a plain function`,
      );
    checkOptions(options);
    const input = encodeInput(value);
    if (Buffer.byteLength(input) > requestBodyBytesMax) {
      const message = `the input of "${name}" has more than ${requestBodyBytesMax} bytes; split it into several calls`;
      throw new KimberliteError({ code: 'RequestTooLarge', message, outcome: 'not-applied', retryable: false });
    }
    const { retryRejected } = options;
    const keys = kind === 'query' ? undefined : (this.keys ??= new CallKeys(this.job));
    const idempotencyKey = keys?.take(name, input, options.idempotencyKey);
    const token = 'token' in options ? (options.token ?? '') : undefined;
    const writes = kind === 'query' ? 0 : 1;
    this.writes += writes;
    const reply = await this.ask({ type: 'call', name, input, idempotencyKey, retryRejected, token });
    if ('payload' in reply) {
      this.see(reply);
      const result = decodeByWalk(reply.payload);
      return reply.isQuery ? result : { ok: true, result, position: reply.position, timestamp: reply.timestamp };
    }
    const { result, isQuery } = valueOf(reply) as CallReply;
    if (result.type === 'failure' && result.failure.outcome === 'not-applied') {
      this.writes -= writes;
      if (retryRejected && idempotencyKey !== undefined) keys?.release(idempotencyKey);
    }
    if (result.type !== 'failure') this.see(result.type === 'answer' ? result.answer : result.outcome);
    try {
      return finishCall(result, isQuery);
    } catch (error) {
      if (error instanceof KimberliteError && error.code === 'FunctionRejected')
        (this.rejections ??= new WeakSet()).add(error);
      throw error;
    }
  }

  private ask(asked: Question): Promise<Reply | Returned> {
    if (this.refusal !== null) return Promise.resolve(this.refusal);
    const message = { type: 'ask', run: this.id, question: ++this.lastQuestion, asked } as const;
    if (this.waiting.size < callsPerRunMax) this.send(message);
    else this.unsent.push(message);
    let resolve: (reply: Reply | Returned) => void = () => {};
    const replied = new Promise<Reply | Returned>((given) => (resolve = given));
    this.waiting.set(message.question, { replied, resolve });
    return replied;
  }
}
