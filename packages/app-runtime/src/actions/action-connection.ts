import { err, ok, requestBodyBytesMax, type Result, tokenLengthMax, visitorAt } from '@kimberlite/base';
import type { CallFailure } from '@kimberlite/client';
import type { CallResult } from '@kimberlite/client/internal';
import { idempotencyIdBytesMax, isName } from '@kimberlite/kernel';
import { type Answer, errorAnswer, type ErrorReport, refusal } from '@kimberlite/node-base/answers';
import { z } from 'zod';
import type { Identity } from '../ports/callers.ts';
import type { ActionCallers } from './action-callers.ts';
import type { RunHandle } from './action-runs.ts';
import type { ActionSocket, ServedActions } from '../ports/action-links.ts';

// The node's end of the SDK's `ActionLink`, which describes the frames.

const headSchema = z.object({
  id: z.int(),
  tenantId: z.int().positive(),
  name: z.string().refine(isName),
  idempotencyKey: z.string().max(idempotencyIdBytesMax).optional(),
  token: z.string().max(tokenLengthMax).optional(),
});

type Request = z.output<typeof headSchema> & { readonly input: string };

/** The largest JSON header of a request frame. Any token fits, even if every character is escaped. */
const headBytesMax = 7 * tokenLengthMax;
const keepAliveMs = 3000;

/** Null if the frame is malformed. */
export function readActionRequest(frame: Uint8Array): Request | null {
  const end = frame.subarray(0, headBytesMax).indexOf(0x0a);
  if (end < 0 || frame.length - end > requestBodyBytesMax) return null;
  const decoder = new TextDecoder();
  try {
    const head = headSchema.parse(JSON.parse(decoder.decode(frame.subarray(0, end))));
    return { input: decoder.decode(frame.subarray(end + 1)), ...head };
  } catch {
    return null;
  }
}

function resultOf(answer: Answer): CallResult {
  const { code, message, outcome, retryable, ...details } = answer.error as ErrorReport;
  const known = (code === 'Unavailable' ? 'Overloaded' : code) as CallFailure['code'];
  return { type: 'failure', failure: { code: known, message, outcome, retryable, details } };
}

export interface ActionConnectionOptions extends ActionSocket {
  readonly callers: ActionCallers;
}

/** Serves the calls of one connection that has logged in. */
export class ActionConnection implements ServedActions {
  private readonly options: ActionConnectionOptions;
  private readonly running = new Set<RunHandle>();
  /** The login from the connection's first frame. Null until that frame arrives. */
  private login: { readonly token: string | undefined } | null = null;
  private keepAlive: NodeJS.Timeout | undefined;
  /**
   * Set once the connection's token is signed out. The connection then refuses new calls, but still delivers the
   * results of running actions.
   */
  ending: { readonly reason: string; readonly close: () => void } | null = null;

  constructor(options: ActionConnectionOptions) {
    this.options = options;
  }

  get isIdle(): boolean {
    return this.running.size === 0;
  }

  tokenOf(frame: Uint8Array): string | undefined {
    return new TextDecoder().decode(frame) || undefined;
  }

  *receive(frame: Uint8Array): Generator<Promise<unknown>, void> {
    if (this.login === null) {
      this.login = { token: this.tokenOf(frame) };
      this.keepAlive = setInterval(() => this.isIdle || this.send({}), keepAliveMs).unref();
      return this.send({});
    }
    const request = readActionRequest(frame);
    if (request === null) return this.options.badFrame('the frame is not a call to an action; use the SDK');
    yield this.identify(request.token).then((login) => {
      const refused = login.ok ? this.run(request, login.value) : login.error;
      if (refused !== null) this.send({ id: request.id, result: resultOf(refused) });
    });
  }

  close(): void {
    clearInterval(this.keepAlive);
    for (const run of this.running) run.left();
  }

  /**
   * Identifies a call's caller by the call's `own` token, or else by the connection's. The connection's token is
   * checked again for each call, because the connection may outlast it.
   */
  private async identify(own: string | undefined): Promise<Result<Identity | undefined, Answer>> {
    const { callers, address } = this.options;
    const problem = await callers.releaseReady();
    if (problem != null) return err(refusal(503, 'Overloaded', problem));
    if (own === '') return ok({ caller: visitorAt(address), isVerified: true });
    const login = await callers.identify(own ?? this.login?.token, address);
    if (!login.ok || own === undefined) return login;
    return login.value === undefined ? err(refusal(401, 'Unauthenticated', 'the token is not a JWT')) : login;
  }

  /** Starts the requested action and returns null, or returns the refusal. */
  private run(
    { id, name, tenantId, input, idempotencyKey, token }: Request,
    credentials: Identity | undefined,
  ): Answer | null {
    if (this.ending !== null) return refusal(401, 'Unauthenticated', this.ending.reason);
    const { callers, address } = this.options;
    const via = token === undefined ? undefined : this.options.credentials();
    const admitted = callers.admit({ kind: 'action', name, tenantId, credentials, via, address });
    if (!admitted.ok) return admitted.error;
    const call = admitted.value;
    const refused = call.moved === undefined ? call.reserve(input.length) : errorAnswer(call.moved);
    if (refused === null) {
      const run = call.run(input, idempotencyKey);
      this.running.add(run);
      void run.ended.then((end) => {
        this.send({ id, result: call.resultOf(end) }, 'json' in end ? end.json : '');
        this.running.delete(run);
        if (this.isIdle) this.ending?.close();
      });
    }
    call.release();
    return refused;
  }

  /**
   * Sends a head, and the JSON result on the line after it. Embedding the result in the head would need escapes, which
   * could double its size.
   */
  private send(head: object, json = ''): void {
    this.options.send(Buffer.from(`${JSON.stringify(head, (name, value) => (name === 'json' ? '' : value))}\n${json}`));
  }
}
