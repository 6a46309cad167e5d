import type { OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import type { ActionCallers, Site } from '@kimberlite/app-runtime';
import type { Identity, Share } from '@kimberlite/app-runtime/ports';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import { defaultTiming } from '@kimberlite/client';
import type { Sender } from '@kimberlite/client/embedded';
import type { Logger } from '@kimberlite/host';
import {
  type Answer,
  errorAnswer,
  type ErrorReport,
  lengthOf,
  refusal,
  stoppingMessage,
} from '@kimberlite/node-base/answers';
import { expire } from '@kimberlite/node-base/expire';
import { LogThrottle } from '../logging/log-throttle.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { RequestForwarder } from '../fleet/request-forwarder.ts';
import {
  inputAccountOf,
  type InputAccount,
  type InputScheduler,
  type Steps,
} from '../network/client/input-scheduler.ts';
import type { OriginCheck } from '../network/origin-check.ts';
import { remoteAddressOf } from '../network/client/proxy-protocol.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { closeGraceMs, transferTimeoutMs } from '../network/socket-limits.ts';
import { andThen, type Awaitable } from '../platform/awaitable.ts';
import { bearerToken } from '../security/authenticator.ts';
import { isEncrypted } from '../security/node-tls.ts';
import { endpointsHeader, nameEndpoints } from '../callers/endpoints-header.ts';
import { call, type CallOptions, callPath, type CallTarget, callTargetOf } from './call.ts';
import { callAction } from './call-action.ts';
import { ClaimSupport } from './claim-support.ts';
import { CommandLanes, type CommandLanesOptions } from './command-lanes.ts';
import type { Job } from './command-queue.ts';
import { Exchange } from './exchange.ts';
import { exec } from './exec.ts';
import { HttpCallers, type HttpCallersOptions } from '../callers/http-callers.ts';
import { bodyBytesTotalMax, requestsMax, timeoutMsMax } from '../callers/http-limits.ts';
import { query } from './query.ts';
import { bodyProblem, readBody } from './read-body.ts';
import { ResponseBudget } from './response-budget.ts';
import { type RoutesOptions, serveRoute } from './routes.ts';
import { shareMax } from '../callers/subject-quotas.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';

export interface HttpApiOptions extends CommandLanesOptions, HttpCallersOptions {
  readonly inputs: InputScheduler;
  readonly actionCallers: ActionCallers;
  readonly site: Site;
  readonly access: OriginCheck;
  readonly isPublic: (name: string) => boolean;
  readonly budget: SocketBudget;
  /** Bytes of responses that are being built, or that callers have not read yet. */
  readonly unreadBytesMax: number;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
}

type Purpose = Work['purpose'];

/** What the URL asks for. */
type Work = { readonly timeoutMs: number } & (
  | { readonly purpose: 'exec' | 'query' }
  | { readonly purpose: 'call'; readonly target: CallTarget }
);

/** A request whose headers were accepted. */
interface Admitted {
  readonly sender: Sender;
  readonly work: Work;
  readonly account: InputAccount;
  /** A visitor, or the holder of a verified token. */
  readonly caller: Caller | undefined;
  readonly share: Share;
  /** The tenants that its commands or its query have turned out to be for. */
  readonly tenants: Set<number>;
}

const purposes = new Map<string, Purpose>([
  ['/v1/exec', 'exec'],
  ['/v1/query', 'query'],
]);

const portAdvice =
  'This is the client port: connect with the SDK or `kimberlite --endpoints ws://…`, or POST JSON to /v1/exec, /v1/query or /v1/call/NAME.\n';

const preflight: Answer = {
  status: 204,
  chunks: [],
  headers: {
    'access-control-allow-methods': 'POST',
    'access-control-allow-headers': 'authorization, content-type, idempotency-key',
    'access-control-max-age': '600',
  },
};

const statusHeaders: Readonly<Partial<Record<number, Readonly<Record<string, string>>>>> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'OPTIONS, POST' },
};

/** Parses a timeout. `rule` is the beginning of the message for an invalid one. */
function timeoutMsOf(text: string | null, rule: string): Result<number, Answer> {
  if (text === null) return ok(defaultTiming.callTimeoutMs);
  const timeoutMs = /^\d+$/.test(text) ? Number(text) : 0;
  if (timeoutMs >= 1 && timeoutMs <= timeoutMsMax) return ok(timeoutMs);
  return err(refusal(400, 'WrongUsage', `${rule} an integer from 1 to ${timeoutMsMax}`));
}

function workOf(purpose: Purpose, path: string, search: string, ownTenant: Caller['tenantId']): Result<Work, Answer> {
  if (purpose !== 'call') {
    const text = search === '' ? null : (/^timeoutMs=(.*)$/.exec(search)?.[1] ?? '');
    const timeoutMs = timeoutMsOf(text, 'the only URL parameter is timeoutMs,');
    return timeoutMs.ok ? ok({ purpose, timeoutMs: timeoutMs.value }) : timeoutMs;
  }
  const parameters = new URLSearchParams(search);
  const target = callTargetOf(path, parameters, ownTenant);
  if (!target.ok) return target;
  const timeoutMs = timeoutMsOf(parameters.get('timeoutMs'), 'timeoutMs must be');
  return timeoutMs.ok ? ok({ purpose, target: target.value, timeoutMs: timeoutMs.value }) : timeoutMs;
}

/**
 * The client port's plain HTTP requests: `POST /v1/exec`, `POST /v1/query`, `POST /v1/call/NAME` and the application's
 * routes and site.
 */
export class HttpApi {
  readonly callers: HttpCallers;
  private readonly options: HttpApiOptions;
  private readonly lanes: CommandLanes;
  private readonly responses: ResponseBudget;
  /** Visitors have their own budget, so that the responses which they leave unread cannot block other callers. */
  private readonly visitorResponses: ResponseBudget;
  private readonly claims: ClaimSupport;
  private readonly forwarder: RequestForwarder;
  private readonly routes: RoutesOptions;
  /** The open exchanges of a connection. There are several only if the caller pipelines. */
  private readonly exchanges = new WeakMap<Socket, Exchange[]>();
  private readonly failures = new LogThrottle();
  /** The number of admitted requests. */
  private running = 0;
  private drained: () => void = () => {};
  private bodyBytes = 0;
  private isStopping = false;

  constructor(options: HttpApiOptions) {
    this.options = options;
    this.lanes = new CommandLanes(options);
    this.responses = new ResponseBudget(options.unreadBytesMax);
    this.visitorResponses = new ResponseBudget(shareMax * options.unreadBytesMax);
    this.callers = new HttpCallers(options);
    this.forwarder = new RequestForwarder(options);
    this.routes = { forwarder: this.forwarder, ...options };
    this.claims = new ClaimSupport(options.versionInForce);
  }

  serve(request: HttpRequest, response: HttpResponse): void {
    if (request.socket.destroyed) return;
    const isApi = request.url?.startsWith('/v1/') === true;
    if (!isApi && this.options.actionCallers.actions.router.isEmpty && this.options.site.isEmpty) {
      response.writeHead(426, { 'content-type': 'text/plain', connection: 'close' }).end(Buffer.from(portAdvice));
      return;
    }
    const exchange = this.begin(request, response);
    try {
      const answer = isApi ? this.route(exchange) : serveRoute(exchange, this.routes);
      if (!(answer instanceof Promise)) return this.finish(exchange, answer);
      answer.then(
        (given) => this.finish(exchange, given),
        (error: unknown) => this.finish(exchange, this.unexpected(exchange, error)),
      );
    } catch (error) {
      this.finish(exchange, this.unexpected(exchange, error));
    }
  }

  private finish(exchange: Exchange, answer: Answer | null): void {
    try {
      exchange.admission?.release();
      this.send(exchange, answer);
    } catch (error) {
      this.send(exchange, this.unexpected(exchange, error));
    }
  }

  /** Logs an unexpected error. Returns the 500 response, or null if the headers have already been sent. */
  private unexpected({ response }: Exchange, error: unknown): Answer | null {
    if (this.failures.shouldLog(String(error)))
      this.options.logger.write('error', 'an HTTP request failed unexpectedly', { error: String(error) });
    const message = 'internal error; see the log of this node';
    if (!response.headersSent)
      return errorAnswer({ code: 'Unexpected', message, outcome: 'unknown', retryable: false }, 500);
    response.destroy();
    return null;
  }

  /** Refuses further requests, but lets running ones finish. */
  refuseNew(): void {
    this.isStopping = true;
  }

  /** Gives running requests a moment to finish, on the next primary if this node was it, and fails the rest. */
  async stop(): Promise<void> {
    this.refuseNew();
    if (this.running > 0)
      await Promise.race([new Promise<void>((resolve) => (this.drained = resolve)), expire(closeGraceMs)]);
    this.forwarder.close();
    await this.options.gateway.close();
  }

  private begin(request: HttpRequest, response: HttpResponse): Exchange {
    const { socket } = request;
    const open = this.exchanges.get(socket) ?? this.watch(socket);
    const isVisitor = this.options.authenticator.isRequired && bearerToken(request.headers) === undefined;
    const exchange = new Exchange(request, response, isVisitor ? this.visitorResponses : this.responses);
    open.push(exchange);
    response.on('close', () => {
      if (exchange.hasEnded) return;
      open.splice(open.indexOf(exchange), 1);
      if (open.length === 0) this.options.budget.idle(socket, isVisitor);
      exchange.end();
    });
    return exchange;
  }

  /**
   * Ends a socket's exchanges when it closes. A pipelined response that is waiting for its turn gets no event of its
   * own.
   */
  private watch(socket: Socket): Exchange[] {
    const open: Exchange[] = [];
    this.exchanges.set(socket, open);
    socket.once('close', () => {
      for (const exchange of open.splice(0)) exchange.end();
    });
    return open;
  }

  private route(exchange: Exchange): Awaitable<Answer | null> {
    const { request, response } = exchange;
    const { headers, socket, url = '' } = request;
    const untrusted = this.options.access.problem(headers, socket.localAddress, isEncrypted(socket));
    if (untrusted !== null) return refusal(403, 'PermissionDenied', untrusted.message);
    if (headers.origin !== undefined) {
      response.setHeader('access-control-allow-origin', headers.origin);
      response.setHeader('access-control-expose-headers', `retry-after, www-authenticate, ${endpointsHeader}`);
    }
    const [path = '', search = ''] = url.split('?', 2);
    const purpose = path.startsWith(callPath) ? 'call' : purposes.get(path);
    if (purpose === undefined)
      return refusal(404, 'WrongUsage', 'unknown path; use /v1/exec, /v1/query or /v1/call/NAME');
    if (request.method === 'OPTIONS') return preflight;
    if (request.method !== 'POST') return refusal(405, 'WrongUsage', `${path} takes only POST`);
    const token = bearerToken(headers);
    const { visitors } = this.options;
    const address = token === undefined ? visitors.addressOf(request) : String(remoteAddressOf(socket));
    // Check the token here, although the serving replica checks it again, so that callers without a valid one take no
    // capacity.
    return andThen(this.callers.identify(token, address), (login) => {
      if (!login.ok) return login.error;
      const ownTenant = token === undefined ? visitors.defaultTenant : login.value?.caller.tenantId;
      const work = workOf(purpose, path, search, ownTenant ?? 'all');
      return work.ok ? this.admit(exchange, work.value, login.value, { token, address }) : work.error;
    });
  }

  private admit(
    exchange: Exchange,
    work: Work,
    identity: Identity | undefined,
    { token, address }: Pick<Sender, 'token' | 'address'>,
  ): Awaitable<Answer | null> {
    const { socket } = exchange.request;
    const { actionCallers, isPublic } = this.options;
    const target = work.purpose === 'call' ? work.target : null;
    if (target !== null && actionCallers.actions.find(target.name)?.kind === 'action')
      return this.serveAction(exchange, target, work.timeoutMs, identity);
    const share = this.callers.admit(
      identity,
      target && { tenantId: target.tenantId, isPublic: isPublic(target.name) },
    );
    if (!share.ok) return share.error;
    const problem = bodyProblem(exchange.request) ?? this.loadProblem();
    if (problem !== null) {
      share.value.end();
      return problem;
    }
    const caller = identity?.isVerified === true ? identity.caller : undefined;
    return this.serveAdmitted(exchange, {
      sender: { token, caller: token === undefined ? caller : undefined, address, isEncrypted: isEncrypted(socket) },
      work,
      account: inputAccountOf(identity?.caller, socket),
      caller,
      share: share.value,
      tenants: new Set(),
    });
  }

  private async serveAction(
    exchange: Exchange,
    { name, tenantId, retryRejected }: CallTarget,
    timeoutMs: number,
    credentials: Identity | undefined,
  ): Promise<Answer | null> {
    if (retryRejected) return refusal(400, 'WrongUsage', 'retryRejected: is not an option for an action');
    const { request, budget, resize } = exchange;
    const { actionCallers, visitors, inputs } = this.options;
    const admitted = actionCallers.admit({
      kind: 'action',
      name,
      tenantId,
      credentials,
      address: visitors.addressOf(request),
    });
    if (!admitted.ok) return admitted.error;
    this.options.budget.established(request.socket);
    const account = inputAccountOf(credentials?.caller, request.socket);
    return callAction(request, admitted.value, {
      budget,
      resize,
      timeoutMs,
      schedule: (steps) => inputs.run(account, steps),
      forward: (body, moved) =>
        this.forwarder.forward({ body, moved, timeoutMs, ...exchange, signal: exchange.signal }),
    });
  }

  /**
   * Serves an admitted request. It counts against the limits until its calls have settled and its response has ended.
   */
  private serveAdmitted(exchange: Exchange, admitted: Admitted): Awaitable<Answer | null> {
    const { share } = admitted;
    let reserved = 0;
    const reserve = (bytes: number): Answer | null => {
      if (this.bodyBytes + bytes > bodyBytesTotalMax)
        return refusal(503, 'Overloaded', 'this node holds too many request bodies; try again shortly');
      this.bodyBytes += bytes;
      reserved += bytes;
      return share.reserve(bytes);
    };
    this.options.budget.established(exchange.request.socket);
    this.running += 1;
    exchange.admission = {
      release: () => {
        this.bodyBytes -= reserved;
        exchange.onEnd(() => {
          share.end();
          if (--this.running === 0) this.drained();
        });
      },
    };
    return andThen(readBody(exchange.request, reserve), (body) =>
      body.ok ? this.serveBody(exchange, admitted, body.value) : body.error,
    );
  }

  private serveBody(exchange: Exchange, admitted: Admitted, body: Buffer): Awaitable<Answer | null> {
    if (this.isStopping) return refusal(503, 'Unavailable', stoppingMessage);
    const { work, account } = admitted;
    const forward = (moved: ErrorReport): Promise<Answer | null> =>
      this.forwarder.forward({ moved, body, timeoutMs: work.timeoutMs, ...exchange, signal: exchange.signal });
    const moved = work.purpose === 'call' ? this.options.fleet.movedError(work.target.tenantId) : undefined;
    if (moved !== undefined) return forward(moved);
    return this.options.inputs.run(account, this.perform(exchange, admitted, body)).then((answer) => {
      this.nameOtherCluster(exchange, admitted);
      return work.purpose === 'call' && answer.error?.code === 'TenantMoved' ? forward(answer.error) : answer;
    });
  }

  private loadProblem(): Answer | null {
    if (this.isStopping) return refusal(503, 'Unavailable', stoppingMessage);
    if (this.running < requestsMax) return null;
    return refusal(503, 'Overloaded', `this node is running ${requestsMax} HTTP requests; try again shortly`);
  }

  private nameOtherCluster({ response }: Exchange, { caller, tenants }: Admitted): void {
    if (tenants.size !== 1) return;
    const [tenantId] = tenants;
    const isCovered = caller === undefined || caller.tenantId === 'all' || caller.tenantId === tenantId;
    if (isCovered) nameEndpoints(response, this.options.fleet.movedError(tenantId));
  }

  /**
   * Records that a request addresses this tenant. If its first tenant has moved away, the request counts against the
   * limit on requests to that tenant's cluster. Returns the refusal if that limit is reached, or null.
   */
  private reach(exchange: Exchange, { tenants }: Admitted, tenantId: number): ErrorReport | null {
    const moved = tenants.size === 0 ? this.options.fleet.movedError(tenantId) : undefined;
    tenants.add(tenantId);
    return moved === undefined ? null : this.forwarder.admit(moved, exchange.signal);
  }

  private perform(exchange: Exchange, admitted: Admitted, body: Buffer): Steps<Answer | Promise<Answer>> {
    const { gateway, versionInForce } = this.options;
    const { sender, work, share } = admitted;
    const { request, budget, resize } = exchange;
    const deadlineMs = performance.now() + work.timeoutMs;
    const key = request.headers['idempotency-key']?.toString();
    if (work.purpose === 'call') {
      const { tenantId, name, level, retryRejected } = work.target;
      const invoke: CallOptions['invoke'] = (input, idempotencyKey) =>
        gateway.call({ sender, tenantId, deadlineMs }, { name, input, idempotencyKey, retryRejected, level });
      return call(body, key, { invoke, budget, resize });
    }
    const [role, version] = [admitted.caller?.role, versionInForce()];
    const reached = (tenantId: number): ErrorReport | null => this.reach(exchange, admitted, tenantId);
    if (work.purpose === 'query') {
      const ask = (tenantId: number, packed: Uint8Array) =>
        gateway.query({ sender, tenantId, deadlineMs }, packed, exchange.ended);
      return query(body, { ask, reached, role, version, budget, resize });
    }
    const run = async (job: Job): Promise<ErrorReport | null> =>
      job.commands.map(({ tenantId }) => reached(tenantId)).find(Boolean) ?? this.lanes.run(sender, job);
    const supportsClaims = (): Promise<boolean | null> =>
      this.claims.ask(
        () => gateway.clients.status(sender),
        deadlineMs,
        () => this.isStopping,
      );
    return exec(body, key, {
      queue: { run },
      role,
      version,
      budget,
      resize,
      deadlineMs,
      supportsClaims,
      counted: share.counted,
    });
  }

  /** Sends the answer. A null answer means that a route's handler or another cluster has already responded. */
  private send(exchange: Exchange, answer: Answer | null): void {
    const { request, response, hasEnded, resize } = exchange;
    if (answer === null || hasEnded) return resize(0);
    const length = lengthOf(answer);
    this.options.metrics.countResponse(answer.status);
    const headers: OutgoingHttpHeaders = {
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store',
      vary: 'origin',
    };
    if (length > 0) [headers['content-type'], headers['content-length']] = ['application/json', length];
    if (this.isStopping) headers.connection = 'close';
    response.writeHead(answer.status, Object.assign(headers, statusHeaders[answer.status], answer.headers));
    for (const chunk of answer.chunks.slice(0, -1)) response.write(chunk);
    response.end(answer.chunks.at(-1));
    resize(length);
    const late =
      response.writableLength === 0 ? undefined : setTimeout(() => request.socket.destroy(), transferTimeoutMs).unref();
    exchange.onEnd(() => {
      resize(0);
      clearTimeout(late);
    });
    // If the caller is still sending, close the connection only after a grace period, or the response could be lost.
    if (!request.complete) setTimeout(() => request.complete || request.socket.destroy(), closeGraceMs).unref();
  }
}
