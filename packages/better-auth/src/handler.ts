// Wraps better-auth's request handler with the size limits, rate limits and error handling that a public site needs.
import type { RouteContext } from '@kimberlite/functions';
import type { Auth, BetterAuthOptions } from 'better-auth';
import { Limiter, withLimiter } from './limiter.ts';
import { boundedLogger } from './log.ts';
import { editionHas } from './node-run.ts';
import { Turns } from './turns.ts';
import { countValues, formatOf, nameLengthMax, namesOf, storesProfile, valuesMaxOf, type Visit } from './visit.ts';

/**
 * A request body is large if it exceeds `bytes` or `values`. Only `runningMax` such requests run at once, because a
 * parsed body takes much memory.
 */
const large = { bytes: 262_144, values: 1000, runningMax: 2 } as const;
/** The User-Agent header is limited to this length, because each session stores it. */
const userAgentLengthMax = 1024;

/** Whether the store has rejected a value that the caller has sent. */
const isUnstorable = ({ code, message }: Error & { code?: unknown }): boolean =>
  code === 'RowTooLarge' || code === 'RequestTooLarge' || /must not contain lone surrogates/.test(message);

/**
 * Whether the store lacks space. A `QuotaExceeded` for the rate, a batch or the heap is temporary, and does not count.
 */
const isFull = ({ code, details }: { code?: unknown; details?: { scope?: string } }): boolean =>
  code === 'QuotaExceeded' && !['rate', 'batch', 'heap'].includes(details?.scope ?? '');

const storageFull =
  "the site's storage is full; ask its operator for space. Signing out and revoking sessions still work";

/**
 * The paths to which an identity provider's page posts a sign-in result. Any origin may reach them, because better-auth
 * checks the OAuth state or the SAML signature of such a request.
 */
export const callbackPaths = ['/callback/', '/sso/saml2/callback/', '/sso/saml2/sp/acs/', '/sso/saml2/sp/slo/'];

const refusal = (status: number, code: string, message: string): Response =>
  Response.json({ code, message }, { status });

/**
 * The options that `createHandler` relies on. better-auth is told to throw unexpected errors, because it would
 * otherwise print them directly, bypassing its logger.
 */
export const handlerOptions = ({ rateLimit, logger, onAPIError }: BetterAuthOptions): BetterAuthOptions => ({
  rateLimit: withLimiter(rateLimit),
  logger: boundedLogger(logger),
  onAPIError: { ...onAPIError, throw: onAPIError?.throw || onAPIError?.onError === undefined },
});

/**
 * Replaces better-auth's error page for developers with a redirect to `/`, except in development. better-auth hides
 * that page only if `NODE_ENV` is `production`, which a node need not set.
 */
function errorPage(page: Response, request: Request, { baseURL, onAPIError }: BetterAuthOptions): Response {
  const site = typeof baseURL === 'string' ? baseURL : request.url;
  const isLocal = /^http:\/\/(([\w.-]+\.)?localhost|127\.[\d.]+|\[::1\])([:/]|$)/.test(site);
  if (isLocal || process.env['NODE_ENV'] === 'development' || onAPIError?.customizeDefaultErrorPage) return page;
  const given = new URL(request.url).searchParams;
  const [code, description] = [given.get('error') ?? '', given.get('error_description')];
  const query = new URLSearchParams({ error: /^['\w-]+$/.test(code) ? code : 'UNKNOWN' });
  if (description) query.set('error_description', description);
  return new Response(null, { status: 302, headers: { location: `/?${query}` } });
}

async function responseToError(auth: Auth, path: string, error: unknown): Promise<Response> {
  if (isUnstorable(Object(error)))
    return refusal(400, 'INVALID_VALUE', 'a value is too long or is not valid Unicode; shorten or correct it');
  (await auth.$context).logger.error(`${path} has failed:`, error);
  return isFull(Object(error)) ? refusal(507, 'STORAGE_FULL', storageFull) : new Response(null, { status: 500 });
}

/**
 * Passes the response to an unexpected error through the plugins' `onResponse`, as better-auth does with every other
 * response. It skips them when it throws, which `handlerOptions` tells it to do.
 */
async function afterPlugins(auth: Auth, response: Response): Promise<Response> {
  const context = await auth.$context;
  try {
    for (const plugin of context.options.plugins ?? []) {
      const replaced = await plugin.onResponse?.(response, context);
      if (replaced) return replaced.response;
    }
  } catch (error) {
    context.logger.error("a plugin's onResponse has failed:", error);
  }
  return response;
}

/** Returns the function that answers a request to better-auth. `options` are the application's own. */
export function createHandler(options: BetterAuthOptions) {
  const limiter = new Limiter();
  const turns = new Turns();

  async function answer(auth: Auth, tenantId: number, visit: Visit): Promise<Response> {
    const { path, names, request } = visit;
    const [long] = Object.entries(names).find(([, text]) => text.length > nameLengthMax) ?? [];
    if (long !== undefined && visit.hasEdition && storesProfile(path))
      return refusal(400, 'VALUE_TOO_LONG', `${long} has more than ${nameLengthMax} characters; shorten it`);
    try {
      const response = await limiter.handle(auth, tenantId, visit);
      return path === '/error' && response.ok ? errorPage(response, request, auth.options) : response;
    } catch (error) {
      if (options.onAPIError?.throw) throw error;
      return afterPlugins(auth, await responseToError(auth, path, error));
    }
  }

  return async (auth: Auth, context: RouteContext, given: Request): Promise<Response> => {
    const { tenantId, params } = context;
    const { url, method, headers } = given;
    const [format, hasEdition] = [formatOf(given), editionHas(context, 'bounded-profiles')];
    const path = `/${(params['*'] ?? '').split('/').filter(Boolean).join('/')}`;
    const body = new Uint8Array(await given.arrayBuffer());
    const [values, most] = [countValues(body, format), valuesMaxOf(path, hasEdition)];
    if (values > most) return refusal(413, 'TOO_MANY_VALUES', `the body has more than ${most} values; send fewer`);
    const agent = headers.get('user-agent') ?? '';
    if (agent.length > userAgentLengthMax) headers.set('user-agent', agent.slice(0, userAgentLengthMax));
    const isLarge = format !== 'other' && (body.length > large.bytes || values > large.values);
    const end = isLarge ? await turns.take('', () => large.runningMax) : null;
    try {
      const request = new Request(url, { method, headers, body: body.length > 0 ? body : null, signal: given.signal });
      return await answer(auth, tenantId, {
        request,
        path,
        hasEdition,
        bytes: body.length,
        names: namesOf(body, format),
      });
    } finally {
      end?.();
    }
  };
}
