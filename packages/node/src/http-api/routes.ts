import type { IncomingMessage, ServerResponse } from 'node:http';
import { err, type Result } from '@kimberlite/base';
import type { ActionCallers, AdmittedCall } from '../actions/action-callers.ts';
import type { HeaderList, ResponsePart, RouteRequest } from '../actions/protocol/messages.ts';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { type Fleet, proofHeader } from '../fleet/fleet.ts';
import { forwardedHeader, forwardedOf } from '../fleet/forwarded.ts';
import type { RequestForwarder } from '../fleet/request-forwarder.ts';
import { type OriginCheck, schemeOf } from '../network/origin-check.ts';
import type { SocketBudget } from '../network/socket-budget.ts';
import { transferTimeoutMs } from '../network/socket-limits.ts';
import { bearerToken } from '../security/authenticator.ts';
import { isEncrypted } from '../security/node-tls.ts';
import type { Visitors } from '../security/visitors.ts';
import { type Answer, errorAnswer, refusal, reportOf } from '../callers/answers.ts';
import { readBody } from './read-body.ts';

// Serves the application's routes: every path of the client port outside /v1/.

export interface RoutesOptions {
  readonly actionCallers: ActionCallers;
  readonly fleet: Fleet;
  readonly access: OriginCheck;
  readonly visitors: Visitors;
  readonly budget: SocketBudget;
  readonly metrics: NodeMetrics;
}

interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly signal: AbortSignal;
  /** Resolves when the response has been sent or its connection has closed. */
  readonly ended: Promise<void>;
}

/** The `Host` header must have been checked. */
function urlOf({ url = '', headers, socket }: IncomingMessage): URL | null {
  const text = `${schemeOf(headers, isEncrypted(socket))}://${headers.host}${url}`;
  return url.startsWith('/') && URL.canParse(text) ? new URL(text) : null;
}

/** The URL and headers that the caller has sent, also if another cluster has forwarded them. */
function asSent(request: IncomingMessage, url: URL, fleet: Fleet): Pick<RouteRequest, 'url' | 'headers'> {
  const { [proofHeader]: _proof, [forwardedHeader]: _forwarded, ...own } = request.headers;
  const forwarded = forwardedOf(request, fleet);
  if (forwarded?.origin !== undefined) own['origin'] ??= forwarded.origin;
  if (forwarded?.url !== undefined) own['host'] = new URL(forwarded.url).host;
  const headers = Object.entries(own).flatMap(([name, values = []]) =>
    [values].flat().map((value): HeaderList[0] => [name, value]),
  );
  return { url: forwarded?.url ?? url.href, headers };
}

/** Adds the CORS headers for an origin that has been accepted. Returns the answer if the request is a preflight, which has no token. */
function allowOrigin({ request: { method, headers }, response }: Exchange): Answer | null {
  response.setHeader('vary', 'origin');
  if (headers.origin === undefined) return null;
  response.setHeader('access-control-allow-origin', headers.origin);
  response.setHeader('access-control-allow-credentials', 'true');
  const wanted = headers['access-control-request-method'];
  if (method !== 'OPTIONS' || wanted === undefined) return null;
  const allowed = {
    'access-control-allow-methods': wanted,
    'access-control-allow-headers': headers['access-control-request-headers'] ?? '',
    'access-control-max-age': '600',
  };
  return { status: 204, chunks: [], headers: allowed };
}

async function admit(
  request: IncomingMessage,
  url: URL,
  name: string,
  options: RoutesOptions,
): Promise<Result<AdmittedCall, Answer>> {
  const { actionCallers: callers, visitors } = options;
  const { method, headers } = request;
  const address = visitors.addressOf(request);
  const isPublic = callers.actions.find(name)?.public === true;
  // The sender of a webhook may use the header for a secret of its own.
  const given = bearerToken(headers);
  const token = isPublic && given?.split('.').length !== 3 ? undefined : given;
  let login = await callers.identify(token, address);
  if (isPublic && token !== undefined && !login.ok && login.error.status === 401)
    login = await callers.identify(undefined, address);
  if (!login.ok) return login;
  const own = login.value?.caller.tenantId ?? 'all';
  const named = url.searchParams.get('tenantId') ?? headers['kimberlite-tenant'];
  const tenant = String(named ?? (own === 'all' ? (visitors.defaultTenant ?? 1) : own));
  if (!/^[1-9]\d{0,14}$/.test(tenant))
    return err(refusal(400, 'WrongUsage', 'select the tenant with a positive integer, such as ?tenantId=1'));
  const onlyReads = method === 'GET' || method === 'HEAD';
  return callers.admit({ kind: 'route', name, tenantId: Number(tenant), credentials: login.value, address, onlyReads });
}

async function run(
  { request, response, ended }: Exchange,
  call: AdmittedCall,
  input: RouteRequest,
  metrics: NodeMetrics,
): Promise<Answer | null> {
  let unread: NodeJS.Timeout | undefined;
  const respond = (part: ResponsePart): void => {
    if (request.socket.destroyed) return;
    if (part.type === 'head') {
      for (const [name, value] of part.headers) {
        if (name === 'set-cookie' || name === 'vary') response.appendHeader(name, value);
        else if (name !== forwardedHeader) response.setHeader(name, value);
      }
      metrics.countResponse(part.status);
      return response.writeHead(part.status).flushHeaders();
    }
    unread = setTimeout(() => request.socket.destroy(), transferTimeoutMs).unref();
    response.write(part.bytes, () => {
      clearTimeout(unread);
      handle.more();
    });
  };
  const handle = call.run(input, undefined, respond);
  void ended.then(handle.left);
  const end = await handle.ended;
  clearTimeout(unread);
  if (end.type === 'ok') response.end();
  else if (response.headersSent) response.destroy();
  else return errorAnswer(reportOf(call.failureOf(end)));
  return null;
}

/** Resolves with the node's own answer, or with null once the handler has responded. */
export async function serveRoute(
  exchange: Exchange,
  options: RoutesOptions,
  forwarder: RequestForwarder,
): Promise<Answer | null> {
  const { request } = exchange;
  const { method = '', socket } = request;
  const untrusted = options.access.problem(request.headers, socket.localAddress, isEncrypted(socket));
  if (untrusted !== null) return refusal(403, 'PermissionDenied', untrusted.message);
  const preflight = allowOrigin(exchange);
  if (preflight !== null) return preflight;
  const url = urlOf(request);
  // A `Request` cannot have that method.
  if (url === null || method === 'TRACE') return refusal(400, 'WrongUsage', 'no route can take this method and URL');
  const match = options.actionCallers.actions.router.match(method, url.pathname);
  if ('allowed' in match) {
    const allow = match.allowed.join(', ');
    if (allow === '') return refusal(404, 'WrongUsage', 'no route has this path');
    return { ...refusal(405, 'WrongUsage', `this path takes only ${allow}`), headers: { allow } };
  }
  const call = await admit(request, url, match.name, options);
  if (!call.ok) return call.error;
  options.budget.established(socket);
  try {
    const body = await readBody(request, call.value.reserve);
    if (!body.ok) return body.error;
    const input = { method, body: body.value, params: match.params, ...asSent(request, url, options.fleet) };
    const { moved, timeoutMs } = call.value;
    if (moved !== undefined)
      return await forwarder.forward({ moved, timeoutMs, body: body.value, url: input.url, ...exchange });
    return await run(exchange, call.value, input, options.metrics);
  } finally {
    call.value.release();
  }
}
