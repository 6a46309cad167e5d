import {
  type ActionCallers,
  type AdmittedCall,
  chunkBytesMax,
  type HeaderList,
  type RouteRequest,
} from '@kimberlite/app-runtime';
import type { Identity } from '@kimberlite/app-runtime/ports';
import { err, ok, type Result } from '@kimberlite/base';
import type { Route, RouteHttpOptions } from '@kimberlite/functions';
import type { Logger } from '@kimberlite/host';
import { type Answer, refusal } from '@kimberlite/node-base/answers';
import { type Fleet, proofHeader } from '../fleet/fleet.ts';
import { forwardedHeader, forwardedOf } from '../fleet/forwarded.ts';
import type { RequestForwarder } from '../fleet/request-forwarder.ts';
import { type OriginCheck, schemeOf } from '../network/origin-check.ts';
import { andThen, type Awaitable } from '../platform/awaitable.ts';
import { bearerToken } from '../security/authenticator.ts';
import { isEncrypted } from '../security/node-tls.ts';
import { bodyBytesMax } from '../callers/http-limits.ts';
import { noBytes, readBody, tooLarge } from './read-body.ts';
import type { Exchange } from './exchange.ts';
import { routeTenant } from './route-tenant.ts';
import { RouteTransfer } from './route-transfer.ts';
import { notInSite, type SiteOptions, SiteTransfer } from './site-transfer.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';

// Serves the application's routes and site: every path of the client port outside /v1/.

export interface RoutesOptions extends SiteOptions {
  readonly actionCallers: ActionCallers;
  readonly fleet: Fleet;
  readonly forwarder: RequestForwarder;
  readonly access: OriginCheck;
  readonly logger: Logger;
}

interface Target {
  readonly name: string;
  readonly params: RouteRequest['params'];
  readonly route: Route & RouteHttpOptions;
}

function urlOf({ url = '', headers, socket }: HttpRequest): URL | null {
  const text = `${schemeOf(headers, isEncrypted(socket))}://${headers.host}${url}`;
  try {
    return url.startsWith('/') ? new URL(text) : null;
  } catch {
    return null;
  }
}

/**
 * Returns the URL and the headers as the original caller sent them, even if another cluster has forwarded the request.
 * `origin` is set only if the URL's origin is a configured one, from which handlers may safely build links.
 */
function asSent(
  request: HttpRequest,
  url: URL,
  { fleet, access }: RoutesOptions,
): Pick<RouteRequest, 'url' | 'origin' | 'headers'> {
  const forwarded = forwardedOf(request, fleet);
  const own = forwarded === null ? request.headers : { origin: forwarded.origin, ...request.headers };
  if (forwarded?.url !== undefined) own.host = new URL(forwarded.url).host;
  const headers: HeaderList = [];
  for (const name of Object.keys(own)) {
    const given = name === proofHeader || name === forwardedHeader ? undefined : own[name];
    if (typeof given === 'string') headers.push([name, given]);
    else for (const value of given ?? []) headers.push([name, value]);
  }
  const sentUrl = forwarded?.url === undefined ? url : new URL(forwarded.url);
  const origin = forwarded?.siteOrigin ?? access.ownOrigin(sentUrl, request.socket.localPort);
  return { url: sentUrl.href, origin, headers };
}

function find(method: string, url: URL, { actions }: ActionCallers): Result<Target, Answer> {
  const match = actions.router.match(method, url.pathname);
  if ('name' in match) return ok({ name: match.name, params: match.params, route: actions.find(match.name) as Route });
  const allow = match.allowed.join(', ');
  if (allow === '') return err(refusal(404, 'WrongUsage', 'no route has this path'));
  return err({ ...refusal(405, 'WrongUsage', `this path takes only ${allow}`), headers: { allow } });
}

/**
 * Whether a route takes precedence over a file of the site. One that begins with `*` or a parameter does not, or it
 * would hide all the files.
 */
const hidesFile = ({ route }: Target): boolean => !/ \/[*:]/.test(route.pattern);

function mayBeFile({ method, headers, socket }: HttpRequest, found: Target | null, options: RoutesOptions): boolean {
  if (options.site.isEmpty || (method !== 'GET' && method !== 'HEAD')) return false;
  if (found !== null && hidesFile(found)) return false;
  return options.access.hostAllowed(headers.host, socket.localAddress);
}

/**
 * Under this key, the route of `kimberlite/better-auth` lists its sign-in callbacks: the paths to which providers send
 * users back, each without its last segment.
 */
const callbacksMark = Symbol.for('kimberlite.callbackPaths');

function isCallback({ pathname }: URL, route: Route): boolean {
  const paths: unknown = Reflect.get(route, callbacksMark);
  return Array.isArray(paths) && paths.includes(pathname.slice(0, pathname.lastIndexOf('/') + 1));
}

/** Checks the host and the origin, and adds the CORS headers. Returns a refusal, the answer to a preflight, or null. */
function checkOrigin(
  { request, response }: Exchange,
  url: URL | null,
  found: Target | null,
  options: RoutesOptions,
): Answer | null {
  const { method, headers, socket } = request;
  const { origin } = headers;
  const wanted = method === 'OPTIONS' && origin !== undefined ? headers['access-control-request-method'] : undefined;
  const asked = wanted === undefined || url === null ? null : find(wanted, url, options.actionCallers);
  const origins = (asked?.ok === true ? asked.value : found)?.route.origins ?? [];
  const problem = options.access.problem(headers, socket.localAddress, isEncrypted(socket));
  // Admit any origin to a sign-in callback, but without CORS headers. The provider's page can then post its form, but
  // read nothing.
  if (problem?.header === 'origin' && wanted === undefined && url && found && isCallback(url, found.route)) return null;
  if (problem !== null && (problem.header === 'host' || (origins !== '*' && !origins.includes(String(origin)))))
    return refusal(403, 'PermissionDenied', problem.message);
  // A route with `origins: '*'` handles CORS itself. It gets the preflight only if it is public, because a preflight
  // carries no token.
  if (found?.route.origins === '*' && origins === '*' && (wanted === undefined || found.route.public === true))
    return null;
  response.setHeader('vary', 'origin');
  // Send no CORS headers for the origin `null` unless it is listed. The site's own forms can have that origin, but so
  // does any sandboxed page.
  if (origin === undefined || (origin === 'null' && problem === null && !options.access.originAllowed(origin)))
    return null;
  response.setHeader('access-control-allow-origin', origin);
  if (problem === null || origins !== '*') response.setHeader('access-control-allow-credentials', 'true');
  if (wanted === undefined) return null;
  const allowed = {
    'access-control-allow-methods': wanted,
    'access-control-allow-headers': headers['access-control-request-headers'] ?? '',
    'access-control-max-age': '600',
  };
  return { status: 204, chunks: [], headers: allowed };
}

function identify(
  { headers }: HttpRequest,
  route: Route,
  address: string,
  callers: ActionCallers,
): Awaitable<Result<Identity | undefined, Answer>> {
  const token = bearerToken(headers);
  if (route.public !== true || token === undefined) return callers.identify(token, address);
  // On a public route, treat a bearer token that is no JWT as absent. The sender of a webhook may use the header for a
  // secret of its own.
  if (token.split('.').length !== 3) return callers.identify(undefined, address);
  return andThen(callers.identify(token, address), (login) =>
    !login.ok && login.error.status === 401 ? callers.identify(undefined, address) : login,
  );
}

function admit(
  request: HttpRequest,
  url: URL,
  { name, route }: Target,
  options: RoutesOptions,
): Awaitable<Result<AdmittedCall, Answer>> {
  const { actionCallers: callers, visitors } = options;
  const { method, headers } = request;
  const address = visitors.addressOf(request);
  return andThen(identify(request, route, address, callers), (login) => {
    if (!login.ok) return login;
    const own = login.value?.caller.tenantId ?? 'all';
    const parameter = route.tenantParameter === false || url.search === '' ? null : url.searchParams.get('tenantId');
    const tenant = routeTenant({ parameter, headers }, own === 'all' ? (visitors.defaultTenant ?? 1) : own, options);
    if (!tenant.ok) return tenant;
    const onlyReads = method === 'GET' || method === 'HEAD';
    return callers.admit({ kind: 'route', name, tenantId: tenant.value, credentials: login.value, address, onlyReads });
  });
}

/** Reads the body, and runs the handler or passes the request on to its tenant's cluster. */
function run(
  exchange: Exchange,
  url: URL,
  { route, params }: Target,
  call: AdmittedCall,
  options: RoutesOptions,
): Awaitable<Answer | null> {
  const { request, response } = exchange;
  const { method = '', headers } = request;
  const { moved, timeoutMs, reserve } = call;
  const bytesMax = route.bodyBytesMax ?? bodyBytesMax;
  const length = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : null;
  if (length !== null && length > bytesMax) return tooLarge(bytesMax);
  const takesBody = method !== 'GET' && method !== 'HEAD';
  // Stream a large body only if the route has opted in with `bodyBytesMax`, because a streamed body can break off after
  // the handler has begun.
  const isLarge = route.bodyBytesMax !== undefined && (length === null || length > chunkBytesMax);
  // Do not stream the body of a moved tenant's request, because forwarding may have to send it more than once.
  const streams = takesBody && moved === undefined && isLarge;
  return andThen(streams || length === 0 ? ok(noBytes) : readBody(request, reserve, bytesMax), (body) => {
    if (!body.ok) return body.error;
    const sent = asSent(request, url, options);
    if (moved !== undefined) {
      const original = { body: body.value, url: sent.url, siteOrigin: sent.origin };
      return options.forwarder.forward({ request, response, signal: exchange.signal, moved, timeoutMs, ...original });
    }
    const input: RouteRequest = {
      method,
      params,
      url: sent.url,
      origin: sent.origin,
      headers: sent.headers,
      streamedBytes: streams ? (length ?? bytesMax) : 0,
      trustsLength: route.exactLength === true || method === 'HEAD',
    };
    const bytes = takesBody && body.value.length > 0 ? body.value : undefined;
    return new RouteTransfer(exchange, call, input, bytes, options.metrics).run();
  });
}

function serveTarget(
  exchange: Exchange,
  url: URL | null,
  target: Result<Target, Answer> | null,
  options: RoutesOptions,
): Awaitable<Answer | null> {
  const early = checkOrigin(exchange, url, target?.ok === true ? target.value : null, options);
  if (early !== null) return early;
  if (url === null || target === null) return refusal(400, 'WrongUsage', 'no route can take this method and URL');
  if (!target.ok) return target.error;
  return andThen(admit(exchange.request, url, target.value, options), (call) => {
    if (!call.ok) return call.error;
    exchange.admission = call.value;
    options.budget.established(exchange.request.socket);
    return run(exchange, url, target.value, call.value, options);
  });
}

/** Gives the node's own answer, or null once the handler or the site has responded. */
export function serveRoute(exchange: Exchange, options: RoutesOptions): Awaitable<Answer | null> {
  const { request } = exchange;
  const { method = '', headers } = request;
  const url = urlOf(request);
  // No route serves TRACE, because a `Request` cannot be constructed with that method.
  const target = url === null || method === 'TRACE' ? null : find(method, url, options.actionCallers);
  const found = target?.ok === true ? target.value : null;
  if (url === null || !mayBeFile(request, found, options)) return serveTarget(exchange, url, target, options);
  const hasRoute = target?.ok !== false || target.error.status !== 404;
  // Fall back to the site's page even if the path has a route for another method: a page may share its path with the
  // route that takes its form.
  const hasFallback = !hasRoute || (found === null && headers.accept?.includes('text/html') === true);
  const isGuarded = (path: string): boolean => {
    const guard = find(method, new URL(path, url), options.actionCallers);
    return guard.ok && hidesFile(guard.value);
  };
  return new SiteTransfer(exchange, options)
    .run(url, hasFallback, isGuarded)
    .then((answer) => (answer === notInSite && hasRoute ? serveTarget(exchange, url, target, options) : answer));
}
