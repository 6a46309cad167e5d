import { createHash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { err, requestBodyBytesMax } from '@kimberlite/base';
import { encodeInput, finishCall, KimberliteError } from '@kimberlite/client/internal';
import type { ActionCallOptions, ActionContext, Functions } from '@kimberlite/functions';
import { Slots } from '../../platform/slots.ts';
import { callsPerRunMax } from '../protocol/limits.ts';
import type { CallReply, FromExecutor, Job, Question, Reply, Seen } from '../protocol/messages.ts';

const hashOf = (...parts: unknown[]): string => createHash('sha256').update(JSON.stringify(parts)).digest('base64url');

const callOptions = ['idempotencyKey', 'token'];

/** An ignored option could let a mutation commit twice, or run as another user. */
function checkOptions(options: ActionCallOptions): void {
  for (const name of Object.keys(options)) {
    if (!callOptions.includes(name))
      throw new TypeError(`call: ${name} is not an option; valid options are ${callOptions.join(', ')}`);
  }
  const { idempotencyKey: key, token } = options;
  if (key !== undefined && (typeof key !== 'string' || key === ''))
    throw new TypeError('call: idempotencyKey must be text that is not empty');
  if (typeof (token ?? '') !== 'string') throw new TypeError('call: token must be text, or null for a visitor');
}

/** What a handler can do during one run. */
export class RunContext {
  readonly context: ActionContext;
  seen: Seen = { position: 0, timestamp: 0 };
  /** The calls of mutations that have committed, or still may. */
  writes = 0;
  private readonly id: number;
  private readonly job: Job;
  private readonly functions: Functions;
  private readonly send: (message: FromExecutor) => void;
  private readonly controller = new AbortController();
  private readonly slots = new Slots(callsPerRunMax);
  private readonly waiting = new Map<number, (reply: Reply) => void>();
  private readonly unanswered = new Set<Promise<Reply>>();
  /** How often each mutation has been called with each input. */
  private readonly repeats = new Map<string, number>();
  private lastQuestion = 0;
  /** The reply to every question once the run has ended. */
  private refusal: Reply | null = null;

  constructor(id: number, job: Job, functions: Functions, send: (message: FromExecutor) => void) {
    this.id = id;
    this.job = job;
    this.functions = functions;
    this.send = send;
    const { tenantId, caller, runId, attempt } = job;
    const { signal } = this.controller;
    setMaxListeners(0, signal);
    this.context = {
      tenantId,
      caller,
      runId,
      attempt,
      signal,
      call: (name, input, options = {}) => this.call(name, input, options),
      signToken: (options) => this.ask({ type: 'sign', options }) as Promise<string>,
    };
  }

  replied(question: number, reply: Reply): void {
    this.waiting.get(question)?.(reply);
    this.waiting.delete(question);
  }

  abort(message: string): void {
    this.refusal = err({ code: 'Aborted', message, outcome: 'unknown', retryable: false });
    for (const question of this.waiting.keys()) this.replied(question, this.refusal);
    this.controller.abort(new DOMException(message, 'AbortError'));
  }

  /** Waits for the calls that the handler has not awaited, and refuses later ones. */
  async finish(): Promise<void> {
    await Promise.allSettled(this.unanswered);
    const message = `"${this.job.name}" has already returned; await the work that uses its context`;
    this.refusal ??= err({ code: 'Aborted', message, outcome: 'not-applied', retryable: false });
    for (const question of this.waiting.keys())
      this.replied(question, err({ code: 'Aborted', message, outcome: 'unknown', retryable: false }));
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
    const idempotencyKey = kind === 'query' ? undefined : this.keyOf(name, input, options.idempotencyKey);
    const token = 'token' in options ? (options.token ?? '') : undefined;
    const writes = kind === 'query' ? 0 : 1;
    this.writes += writes;
    const { result, isQuery } = (await this.ask({ type: 'call', name, input, idempotencyKey, token })) as CallReply;
    if (result.type === 'failure' && result.failure.outcome === 'not-applied') this.writes -= writes;
    if (result.type !== 'failure') {
      const { position, timestamp } = result.type === 'answer' ? result.answer : result.outcome;
      if (position > this.seen.position) this.seen = { position, timestamp };
    }
    return finishCall(result, isQuery);
  }

  /** A key does not depend on the order of different calls, which may change between attempts. */
  private keyOf(name: string, input: string, given: string | undefined): string | undefined {
    if (given !== undefined) return hashOf(name, given);
    if (!this.job.mayRepeat) return undefined;
    const call = hashOf(this.job.runId, name, input);
    const repeats = this.repeats.get(call) ?? 0;
    this.repeats.set(call, repeats + 1);
    return `${call}:${repeats}`;
  }

  private async ask(asked: Question): Promise<CallReply | string> {
    const replied = this.slots.take().then((release) => this.exchange(asked).finally(release));
    this.unanswered.add(replied);
    try {
      const reply = await replied;
      if (reply.ok) return reply.value;
      throw new KimberliteError(reply.error);
    } finally {
      this.unanswered.delete(replied);
    }
  }

  private exchange(asked: Question): Promise<Reply> {
    return new Promise((resolve) => {
      if (this.refusal !== null) return resolve(this.refusal);
      const question = ++this.lastQuestion;
      this.waiting.set(question, resolve);
      this.send({ type: 'ask', run: this.id, question, asked });
    });
  }
}
