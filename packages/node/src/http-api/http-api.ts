import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import type { CallOptions, Database } from '@kimberlite/client';
import { type Journal, revokedMessage } from '@kimberlite/host';
import { toJson } from '@kimberlite/wire';
import type { NodeMetrics } from '../admin/metrics.ts';
import type { OriginCheck } from '../network/origin-check.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { closeGraceMs, transferTimeoutMs } from '../network/socket-limits.ts';
import { expire } from '../platform/expire.ts';
import { type Authenticator, bearerToken } from '../security/authenticator.ts';
import { isEncrypted } from '../security/node-tls.ts';
import { type Answer, errorAnswer, refusal, stoppingMessage } from './answers.ts';
import { commandsOf, exec, query, queryOf } from './calls.ts';
import { type ClientKey, ClientPool, type ClientPoolOptions } from './client-pool.ts';
import { bodyBytesTotalMax, requestsMax, timeoutMsMax } from './limits.ts';
import { bodyProblem, parseBody, readBody } from './read-body.ts';

export interface HttpApiOptions extends ClientPoolOptions {
  readonly access: OriginCheck;
  readonly authenticator: Authenticator;
  readonly isRevoked: (caller: Caller) => boolean;
  readonly budget: SocketBudget;
  /** Bytes of responses that callers have not read yet. */
  readonly unreadBytesMax: number;
  readonly journal: Journal;
  readonly metrics: NodeMetrics;
}

type Purpose = ClientKey['purpose'];

/** One request, from its headers until its response has been sent or its connection has closed. */
interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Aborted at the end of the exchange. */
  readonly signal: AbortSignal;
  readonly ended: Promise<void>;
}

const purposes = new Map<string, Purpose>([
  ['/v1/exec', 'exec'],
  ['/v1/query', 'query'],
]);

const portAdvice =
  'This is the client port: connect with the SDK or `kimberlite --endpoints ws://…`, or POST JSON to /v1/exec or /v1/query.\n';

/** A response up to this size is always sent. It fits the system's socket buffer. */
const smallResponseBytes = 16_384;

const preflight: Answer = {
  status: 204,
  document: undefined,
  headers: {
    'access-control-allow-methods': 'POST',
    'access-control-allow-headers': 'authorization, content-type, idempotency-key',
    'access-control-max-age': '600',
  },
};

const statusHeaders: Readonly<Partial<Record<number, Readonly<Record<string, string>>>>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'OPTIONS, POST' },
  429: { 'retry-after': '1' },
  503: { 'retry-after': '1' },
};

function callOptionsOf(search: string): Result<CallOptions, Answer> {
  if (search === '') return ok({});
  const timeoutMs = Number(/^timeoutMs=(\d+)$/.exec(search)?.[1]);
  if (timeoutMs >= 1 && timeoutMs <= timeoutMsMax) return ok({ timeoutMs });
  return err(refusal(400, 'WrongUsage', `the only URL parameter is timeoutMs, an integer from 1 to ${timeoutMsMax}`));
}

/** The client port's plain HTTP requests: `POST /v1/exec` and `POST /v1/query`. */
export class HttpApi {
  private readonly options: HttpApiOptions;
  private readonly pool: ClientPool;
  /** What ends each open exchange of a connection. There are several only if the caller pipelines. */
  private readonly exchanges = new WeakMap<Socket, Set<() => void>>();
  /** The admitted requests. Each resolves when its calls have settled and its exchange has ended. */
  private readonly running = new Set<Promise<unknown>>();
  private bodyBytes = 0;
  private unreadBytes = 0;
  private isStopping = false;

  constructor(options: HttpApiOptions) {
    this.options = options;
    this.pool = new ClientPool(options);
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    if (!request.url?.startsWith('/v1/')) {
      response.writeHead(426, { 'content-type': 'text/plain', connection: 'close' }).end(portAdvice);
      return;
    }
    const exchange = this.begin(request, response);
    this.route(exchange).catch((error: unknown) => {
      this.options.journal.write('error', 'an HTTP request failed unexpectedly', { error: String(error) });
      if (response.headersSent) return void response.destroy();
      const message = 'internal error; see the log of this node';
      this.send(exchange, errorAnswer({ code: 'Unexpected', message, outcome: 'unknown', retryable: false }, 500));
    });
  }

  /** Running requests go on. */
  refuseNew(): void {
    this.isStopping = true;
  }

  /** Gives running requests a moment to finish, on the next primary if this node was it, and fails the rest. */
  async stop(): Promise<void> {
    this.refuseNew();
    await Promise.race([Promise.allSettled(this.running), expire(closeGraceMs)]);
    await this.pool.close();
  }

  private begin(request: IncomingMessage, response: ServerResponse): Exchange {
    const { socket } = request;
    const open = this.exchanges.get(socket) ?? new Set();
    if (!this.exchanges.has(socket)) {
      this.exchanges.set(socket, open);
      // A pipelined response that is waiting for its turn gets no event of its own.
      socket.once('close', () => {
        for (const end of open) end();
      });
    }
    const controller = new AbortController();
    const ended = new Promise<void>((resolve) => {
      const end = (): void => {
        open.delete(end);
        if (open.size === 0) this.options.budget.idle(socket);
        // Without a reason, every request would pay for an exception with a stack.
        controller.abort('ended');
        resolve();
      };
      open.add(end);
      response.once('close', end);
    });
    return { request, response, signal: controller.signal, ended };
  }

  private async route(exchange: Exchange): Promise<void> {
    const { request, response } = exchange;
    const { headers, socket, url = '' } = request;
    const refuse = (answer: Answer): void => this.send(exchange, answer);
    const untrusted = this.options.access.problem(headers, socket.localAddress);
    if (untrusted !== null) return refuse(refusal(403, 'PermissionDenied', untrusted.message));
    if (headers.origin !== undefined) response.setHeader('access-control-allow-origin', headers.origin);
    const [path = '', search = ''] = url.split('?', 2);
    const purpose = purposes.get(path);
    if (purpose === undefined) return refuse(refusal(404, 'WrongUsage', 'unknown path; use /v1/exec or /v1/query'));
    if (request.method === 'OPTIONS') return this.send(exchange, preflight);
    if (request.method !== 'POST') return refuse(refusal(405, 'WrongUsage', `${path} takes only POST`));
    const token = bearerToken(headers);
    const problem = (await this.loginProblem(token, socket)) ?? bodyProblem(request) ?? this.loadProblem();
    if (problem !== null) return refuse(problem);
    const options = callOptionsOf(search);
    if (!options.ok) return refuse(options.error);
    this.options.budget.established(socket);
    const key = { token, purpose, isEncrypted: isEncrypted(socket) };
    const done = this.run(exchange, key, options.value).then((answer) => this.send(exchange, answer));
    const finished = Promise.all([done, exchange.ended]).finally(() => this.running.delete(finished));
    this.running.add(finished);
    await finished;
  }

  /** Keeps callers without a valid token from taking any capacity. The serving replica checks the token again. */
  private async loginProblem(token: string | undefined, socket: Socket): Promise<Answer | null> {
    const login = await this.options.authenticator.login(token, socket.remoteAddress);
    if (!login.ok) {
      const { code, message } = login.error;
      return code === 'unauthenticated'
        ? refusal(401, 'Unauthenticated', message)
        : refusal(503, 'Unavailable', message);
    }
    const { credentials } = login.value;
    const isRevoked = credentials?.isVerified === true && this.options.isRevoked(credentials.caller);
    return isRevoked ? refusal(401, 'Unauthenticated', revokedMessage) : null;
  }

  private loadProblem(): Answer | null {
    if (this.isStopping) return refusal(503, 'Unavailable', stoppingMessage);
    if (this.running.size < requestsMax) return null;
    return refusal(503, 'Overloaded', `this node is running ${requestsMax} HTTP requests; try again shortly`);
  }

  private async run({ request, signal }: Exchange, key: ClientKey, options: CallOptions): Promise<Answer> {
    let reserved = 0;
    const reserve = (bytes: number): boolean => {
      if (this.bodyBytes + bytes > bodyBytesTotalMax) return false;
      this.bodyBytes += bytes;
      reserved += bytes;
      return true;
    };
    try {
      const body = await readBody(request, reserve);
      if (!body.ok) return body.error;
      if (this.isStopping) return refusal(503, 'Unavailable', stoppingMessage);
      const lease = await this.pool.lease(key);
      if (!lease.ok) return refusal(503, 'Overloaded', lease.error);
      const { client, release } = lease.value;
      // Commands go on without their caller: cancelling them would apply an arbitrary part of an array.
      const answer =
        key.purpose === 'query'
          ? startQuery(client, body.value, { signal, ...options })
          : startExec(client, body.value, request, options);
      return await answer.finally(release);
    } finally {
      this.bodyBytes -= reserved;
    }
  }

  private send(exchange: Exchange, answer: Answer): void {
    const { request, response, signal, ended } = exchange;
    if (signal.aborted) return;
    const body = Buffer.from(answer.document === undefined ? '' : `${JSON.stringify(toJson(answer.document))}\n`);
    if (body.length > smallResponseBytes && this.unreadBytes + body.length > this.options.unreadBytesMax) {
      return this.send(exchange, droppedAnswer(request));
    }
    this.options.metrics.countResponse(answer.status);
    response.writeHead(answer.status, {
      ...(body.length > 0 && { 'content-type': 'application/json', 'content-length': body.length }),
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store',
      vary: 'origin',
      ...(this.isStopping && { connection: 'close' }),
      ...statusHeaders[answer.status],
      ...answer.headers,
    });
    response.end(body);
    this.unreadBytes += body.length;
    const late = setTimeout(() => request.socket.destroy(), transferTimeoutMs).unref();
    void ended.then(() => {
      this.unreadBytes -= body.length;
      clearTimeout(late);
    });
    // Closing at once could lose the response while the caller is still sending.
    if (!request.complete) setTimeout(() => request.complete || request.socket.destroy(), closeGraceMs).unref();
  }
}

// These two are not async, so that the parsed body is garbage as soon as the SDK has encoded it.

function startQuery(client: Database, body: Buffer, options: CallOptions): Promise<Answer> {
  const parsed = parseBody(body, false);
  const checked = parsed.ok ? queryOf(parsed.value) : parsed;
  return checked.ok ? query(client, checked.value, options) : Promise.resolve(checked.error);
}

function startExec(client: Database, body: Buffer, request: IncomingMessage, options: CallOptions): Promise<Answer> {
  const parsed = parseBody(body, true);
  const checked = parsed.ok ? commandsOf(parsed.value, request.headers['idempotency-key']?.toString()) : parsed;
  return checked.ok ? exec(client, checked.value, options) : Promise.resolve(checked.error);
}

function droppedAnswer({ url = '' }: IncomingMessage): Answer {
  const message = 'the response was dropped because this node holds too many unread ones; see clientQueueBytesTotal';
  if (url.startsWith('/v1/query')) return refusal(503, 'Overloaded', message);
  return errorAnswer({ code: 'Overloaded', message, outcome: 'unknown', retryable: false });
}
