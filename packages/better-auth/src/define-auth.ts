import { AsyncLocalStorage } from 'node:async_hooks';
import { type ActionContext, type Route, route, type RouteContext } from '@kimberlite/functions';
import type { Auth } from 'better-auth';
import { callbackPaths, createHandler } from './handler.ts';
import { addressHeader, instancesOf } from './instances.ts';
import { seal, unseal } from './sealing.ts';
import { storeFunctions, tokenTtlMs } from './store.ts';
import type { AuthTables } from './table-types.ts';
import { authSecret, tablesOf } from './tables.ts';
import type { AuthOptions, AuthSealing, AuthTokenOptions, DefinedAuth } from './types.ts';

type Context = ActionContext & Pick<RouteContext, 'origin'>;

const noBaseUrl = "the site's URL is unknown; pass it to defineAuth as baseURL, or set BETTER_AUTH_URL on the nodes";

/**
 * Lists the paths of a route that the node lets any origin reach. It is a symbol, because a node of release 0.5.0 would
 * refuse an unknown option of `route`.
 */
const callbacksMark = Symbol.for('kimberlite.callbackPaths');

/** Marks a route that may keep calling functions after it has revoked its own request's token, as a sign-out does. */
const endsSessionsMark = Symbol.for('kimberlite.endsSessions');

const contexts = new AsyncLocalStorage<Context>();

function currentContext(): Context {
  const context = contexts.getStore();
  if (context === undefined) throw new Error('better-auth is not handling a request; call this inside auth.run');
  return context;
}

/**
 * Removes the session cookies from the `set-cookie` headers of a token response. better-auth clears the cookie of a
 * session that has ended. But after a password change, the response for the old session can arrive just after the
 * response that set the new session's cookie, and would sign the user out.
 */
async function keepSessionCookie(auth: Auth, headers: Headers): Promise<void> {
  const { sessionToken, dontRememberToken } = (await auth.$context).authCookies;
  const cookies = headers.getSetCookie();
  headers.delete('set-cookie');
  for (const cookie of cookies) {
    if (![sessionToken, dontRememberToken].some(({ name }) => cookie.startsWith(`${name}=`)))
      headers.append('set-cookie', cookie);
  }
}

/** Answers with a token for the session of the request's cookie, or with null. */
async function exchange(auth: Auth, request: Request, { claims }: AuthTokenOptions<AuthOptions>): Promise<Response> {
  // Bypass the cookie cache, because a session that is cached there may have ended.
  const query = { disableCookieCache: true };
  const { headers, response } = await auth.api.getSession({ headers: request.headers, query, returnHeaders: true });
  headers.set('cache-control', 'no-store');
  if (response === null) await keepSessionCookie(auth, headers);
  const leftMs = response === null ? 0 : new Date(response.session.expiresAt).getTime() - Date.now();
  // Give no token for a session with less than a second left, because a token expires on a whole second.
  if (response === null || leftMs < 1000) return Response.json(null, { headers });
  const token = await currentContext().signToken({
    subject: response.user.id,
    session: response.session.id,
    ttlMs: Math.min(tokenTtlMs, leftMs),
    ...(claims && { claims: claims(response) }),
  });
  return Response.json(token, { headers });
}

/**
 * Runs [better-auth](https://www.better-auth.com) 1.7 on the nodes, under `/api/auth`. `GET /api/auth/kimberlite-token`
 * exchanges its session for a token with the role `call`, which is revoked when the session is deleted.
 * @example
 * const auth = defineAuth({ emailAndPassword: { enabled: true } });
 * export const tables = { ...auth.tables, notes };
 * export default defineFunctions({ ...auth.functions, myNotes });
 */
export function defineAuth<Options extends AuthOptions>(
  options: Options,
  tokens: AuthTokenOptions<Options> = {},
): DefinedAuth<Options> & AuthSealing & { readonly tables: AuthTables<Options> } {
  for (const name of ['database', 'secondaryStorage'] as const) {
    if (options[name] !== undefined)
      throw new TypeError(`defineAuth: sessions must be in the tenant's tables; remove the option ${name}.`);
  }
  const tables = { authSecret, ...tablesOf(options) };
  const basePath = (options.basePath ?? '/api/auth').replace(/\/$/, '');
  const instanceFor = instancesOf(options, currentContext);
  // Without a base URL, better-auth would build its links from the request's headers.
  const baseUrlOf = ({ origin }: Context) => options.baseURL || process.env['BETTER_AUTH_URL'] || origin;

  async function run<T>(context: Context, work: (auth: Auth) => Promise<T>): Promise<T> {
    const baseURL = baseUrlOf(context);
    if (baseURL === undefined) throw new Error(noBaseUrl);
    return contexts.run(context, async () => work(await instanceFor(context.tenantId, baseURL)));
  }

  function serve(context: RouteContext, request: Request, answer: (auth: Auth) => Promise<Response>) {
    if (baseUrlOf(context) === undefined) return Response.json({ message: noBaseUrl }, { status: 421 });
    request.headers.set(addressHeader, context.address?.split('/')[0] ?? '');
    return run(context, answer);
  }

  const handler = createHandler(options);
  const handle: Route['handler'] = (context, request) =>
    serve(context, request, (auth) => handler(auth, context, request));
  // A request without credentials must cost no query, because every visitor's page asks for a token again and again.
  const giveToken: Route['handler'] = (context, request) =>
    request.headers.has('cookie') || request.headers.has('authorization')
      ? serve(context, request, (auth) => exchange(auth, request, tokens as never))
      : Response.json(null, { headers: { 'cache-control': 'no-store' } });

  return {
    tables: tables as never,
    functions: {
      auth: Object.assign(route(`ALL ${basePath}/*`, handle, { public: true }), {
        [callbacksMark]: callbackPaths.map((path) => basePath + path),
        [endsSessionsMark]: true,
      }),
      authToken: route(`GET ${basePath}/kimberlite-token`, giveToken, { public: true }),
      ...storeFunctions(tables),
    },
    context: currentContext as never,
    seal: async (text) => seal(options, currentContext(), text),
    unseal: (context, sealed) => unseal(options, context as Context, sealed),
    run: (context, work) => run(context as Context, ({ api }) => work(api as never)),
  };
}
