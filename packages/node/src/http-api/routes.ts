import type { IncomingMessage } from 'node:http';
import { err, ok, type Result } from '@kimberlite/base';
import type { Route, RouteHttpOptions } from '@kimberlite/functions';
import type { Logger } from '@kimberlite/host';
import type { ActionCallers, AdmittedCall } from '../actions/action-callers.ts';
import { chunkBytesMax } from '../actions/protocol/limits.ts';
import type { HeaderList, RouteRequest } from '../actions/protocol/messages.ts';
import { type Fleet, proofHeader } from '../fleet/fleet.ts';
import { forwardedHeader, forwardedOf } from '../fleet/forwarded.ts';
import type { RequestForwarder } from '../fleet/request-forwarder.ts';
import { type OriginCheck, schemeOf } from '../network/origin-check.ts';
import { bearerToken } from '../security/authenticator.ts';
import { isEncrypted } from '../security/node-tls.ts';
import { type Answer, refusal } from '../callers/answers.ts';
import { bodyBytesMax } from '../callers/http-limits.ts';
import { noBytes, readBody, tooLarge } from './read-body.ts';
import type { Exchange } from './exchange.ts';
import { routeTenant } from './route-tenant.ts';
import { RouteTransfer } from './route-transfer.ts';
import { notInSite, type SiteOptions, SiteTransfer } from './site-transfer.ts';

// Serves the application's routes and site: every path of the client port outside /v1/.

export interface RoutesOptions extends SiteOptions {
  readonly actionCallers: ActionCallers;
  readonly fleet: Fleet;
  readonly access: OriginCheck;
  readonly logger: Logger;
}

interface Target {
  readonly name: string;
  readonly params: RouteRequest['params'];
  readonly route: Route & RouteHttpOptions;
}

function urlOf({ url = '', headers, socket }: IncomingMessage): URL | null {
  const text = `${schemeOf(headers, isEncrypted(socket))}://${headers.host}${url}`;
  try {
    return url.startsWith('/') ? new URL(text) : null;
  } catch {
    return null;
  }
}

/** The URL, its origin if links may point there, and the headers that the caller has sent, also if another cluster has forwarded them. */
function asSent(
  request: IncomingMessage,
  url: URL,
  { fleet, access }: RoutesOptions,
): Pick<RouteRequest, 'url' | 'origin' | 'headers'> {
  const forwarded = forwardedOf(request, fleet);
  const own = forwarded === null ? request.headers : { origin: forwarded.origin, ...request.headers };
  if (forwarded?.url !== undefined) own.host = new URL(forwarded.url).host;
  const headers: HeaderList = [];
  for (const name of Object.keys(own)) {
    const values = name === proofHeader || name === forwardedHeader ? [] : (own[name] ?? []);
    for (const value of typeof values === 'string' ? [values] : values) headers.push([name, value]);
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

/** A route comes before the site, unless it begins with `*` or a parameter, and so would hide the site's files. */
const hidesFile = ({ route }: Target): boolean => !/ \/[*:]/.test(route.pattern);

function mayBeFile(
  { method, headers, socket }: IncomingMessage,
  found: Target | null,
  options: RoutesOptions,
): boolean {
  if (options.site.isEmpty || (method !== 'GET' && method !== 'HEAD')) return false;
  if (found !== null && hidesFile(found)) return false;
  return options.access.hostAllowed(headers.host, socket.localAddress);
}

/** With it, the route of `kimberlite/better-auth` lists the paths, less their last segment, to which providers send their users. */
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
  // Without CORS headers, the provider's page can send its form but read nothing.
  if (problem?.header === 'origin' && wanted === undefined && url && found && isCallback(url, found.route)) return null;
  if (problem !== null && (problem.header === 'host' || (origins !== '*' && !origins.includes(String(origin)))))
    return refusal(403, 'PermissionDenied', problem.message);
  // A preflight has no token, so only a public route can answer it.
  if (found?.route.origins === '*' && origins === '*' && (wanted === undefined || found.route.public === true))
    return null;
  response.setHeader('vary', 'origin');
  // Sandboxed pages share the origin `null` with the site's own forms.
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

async function admit(
  request: IncomingMessage,
  url: URL,
  { name, route }: Target,
  options: RoutesOptions,
): Promise<Result<AdmittedCall, Answer>> {
  const { actionCallers: callers, visitors } = options;
  const { method, headers } = request;
  const address = visitors.addressOf(request);
  const isPublic = route.public === true;
  // The sender of a webhook may use the header for a secret of its own.
  const given = bearerToken(headers);
  const token = isPublic && given?.split('.').length !== 3 ? undefined : given;
  let login = await callers.identify(token, address);
  if (isPublic && token !== undefined && !login.ok && login.error.status === 401)
    login = await callers.identify(undefined, address);
  if (!login.ok) return login;
  const own = login.value?.caller.tenantId ?? 'all';
  const parameter = route.tenantParameter === false || url.search === '' ? null : url.searchParams.get('tenantId');
  const tenant = routeTenant({ parameter, headers }, own === 'all' ? (visitors.defaultTenant ?? 1) : own, options);
  if (!tenant.ok) return tenant;
  const onlyReads = method === 'GET' || method === 'HEAD';
  return callers.admit({ kind: 'route', name, tenantId: tenant.value, credentials: login.value, address, onlyReads });
}

/** Resolves with the node's own answer, or with null once the handler has responded. */
export async function serveRoute(
  exchange: Exchange,
  options: RoutesOptions,
  forwarder: RequestForwarder,
): Promise<Answer | null> {
  const { request, response } = exchange;
  const { method = '', headers } = request;
  const url = urlOf(request);
  // A `Request` cannot have that method.
  const target = url === null || method === 'TRACE' ? null : find(method, url, options.actionCallers);
  const found = target?.ok === true ? target.value : null;
  if (url !== null && mayBeFile(request, found, options)) {
    const hasRoute = target?.ok !== false || target.error.status !== 404;
    // A page may share its path with the route that takes its form.
    const hasFallback = !hasRoute || (found === null && headers.accept?.includes('text/html') === true);
    const answer = await new SiteTransfer(exchange, options).run(url, hasFallback, (path) => {
      const guard = find(method, new URL(path, url), options.actionCallers);
      return guard.ok && hidesFile(guard.value);
    });
    if (answer !== notInSite || !hasRoute) return answer;
  }
  const early = checkOrigin(exchange, url, found, options);
  if (early !== null) return early;
  if (url === null || target === null) return refusal(400, 'WrongUsage', 'no route can take this method and URL');
  if (!target.ok) return target.error;
  const call = await admit(request, url, target.value, options);
  if (!call.ok) return call.error;
  options.budget.established(request.socket);
  try {
    const { route, params } = target.value;
    const { moved, timeoutMs, reserve } = call.value;
    const bytesMax = route.bodyBytesMax ?? bodyBytesMax;
    const length = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : null;
    if (length !== null && length > bytesMax) return tooLarge(bytesMax);
    const takesBody = method !== 'GET' && method !== 'HEAD';
    // A streamed body can break off after the handler has begun, so a route must ask for that.
    const isLarge = route.bodyBytesMax !== undefined && (length === null || length > chunkBytesMax);
    // A forwarded body is kept, because it may have to be sent again.
    const streams = takesBody && moved === undefined && isLarge;
    const body = streams || length === 0 ? ok(noBytes) : await readBody(request, reserve, bytesMax);
    if (!body.ok) return body.error;
    const sent = asSent(request, url, options);
    if (moved !== undefined)
      return await forwarder.forward({
        request,
        response,
        signal: exchange.signal,
        moved,
        timeoutMs,
        body: body.value,
        url: sent.url,
        siteOrigin: sent.origin,
      });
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
    return await new RouteTransfer(exchange, call.value, input, bytes, options.metrics).run();
  } finally {
    call.value.release();
  }
}
