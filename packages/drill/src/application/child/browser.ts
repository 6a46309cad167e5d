import { type IncomingMessage, request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { isIP } from 'node:net';
import type { Target } from '../channel.ts';
import type { CallOutcome } from '../record.ts';
import { headersOf } from './mocks.ts';

/** The timeout of a request, which equals the SDK's timeout for a call. */
const requestMsMax = 30_000;
/**
 * The connect timeout, after which the user tries the next node. An unreachable host sends no refusal, so only a
 * timeout detects it.
 */
const connectMsMax = 1000;
const bodyBytesMax = 256 * 2 ** 20;
/** The most cookies that are kept, as in real browsers. */
const cookiesMax = 180;

/** A request got no answer, or not the one that it needed. */
export class RequestError extends Error {
  override readonly name = 'RequestError';
  readonly code: string;
  readonly outcome: CallOutcome;
  readonly retryAfterMs: number;

  constructor(message: string, code: string, outcome: CallOutcome, retryAfterMs = 0) {
    super(message);
    this.code = code;
    this.outcome = outcome;
    this.retryAfterMs = retryAfterMs;
  }
}

export interface Outgoing {
  readonly method: string;
  /** The path, including the query. */
  readonly path: string;
  readonly headers: Headers;
  readonly body: Buffer;
  readonly signal: AbortSignal | undefined;
}

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer<ArrayBuffer>;
}

/**
 * Returns the path and query to send, and throws if the request could leave the drill's tenant. The header
 * `Kimberlite-Tenant` alone would not keep a request from real users' data: the HTTP API ignores it, and `?tenantId=`
 * can override it.
 */
export function pathInTenant({ pathname, search, searchParams }: URL, { tenantId }: Target): string {
  if (pathname === '/v1/exec' || pathname === '/v1/query')
    throw new TypeError(`${pathname} can reach data outside the drill's tenant; call a function or a route`);
  const named = searchParams.get('tenantId');
  if (Number(named) > 0 && Number(named) !== tenantId)
    throw new TypeError(`?tenantId=${named} leads outside the drill's tenant; remove the parameter`);
  if (named !== null || !pathname.startsWith('/v1/call/')) return pathname + search;
  return `${pathname}${search}${search === '' ? '?' : '&'}tenantId=${tenantId}`;
}

/** One user's cookies, and its choice of a node. It acts as a browser does when one DNS name resolves to all nodes. */
export class Browser {
  readonly cookies = new Map<string, string>();
  private node: number;

  constructor(firstNode: number) {
    this.node = firstNode;
  }

  /** Tries another node only if nothing was sent, so a request never runs twice. */
  async send(target: Target, outgoing: Outgoing): Promise<Answer> {
    const [{ endpoints }, first] = [target, this.node];
    for (let tried = 0; ; tried++) {
      const { origin } = new URL((endpoints[(first + tried) % endpoints.length] ?? '').replace(/^ws/, 'http'));
      // The first node gets a second and longer try, in case all are only slow.
      const isLast = tried === endpoints.length;
      try {
        const answer = await exchange(
          origin,
          target,
          this.complete(outgoing, origin, target),
          isLast ? requestMsMax : connectMsMax,
        );
        for (const line of answer.headers.getSetCookie()) this.store(line);
        if (answer.status === 503) this.node = first + tried + 1;
        return answer;
      } catch (error) {
        this.node = first + tried + 1;
        if (isLast || (error as RequestError).outcome !== 'not-applied') throw error;
      }
    }
  }

  private complete(outgoing: Outgoing, origin: string, target: Target): Outgoing {
    const headers = new Headers(outgoing.headers);
    if (this.cookies.size > 0 && !headers.has('cookie')) headers.set('cookie', [...this.cookies.values()].join('; '));
    const { host } = target.headers;
    const site = host === undefined ? origin : `${new URL(origin).protocol}//${host}`;
    // better-auth requires an origin beside a cookie.
    if (headers.has('cookie') && !headers.has('origin') && outgoing.method !== 'GET') headers.set('origin', site);
    for (const [name, value] of Object.entries(target.headers)) headers.set(name, value);
    if (outgoing.body.length > 0) headers.set('content-length', String(outgoing.body.length));
    return { ...outgoing, headers };
  }

  private store(line: string): void {
    const [pair = ''] = line.split(';');
    const [name = ''] = pair.split('=');
    const maxAge = /;\s*max-age=(-?\d+)/i.exec(line)?.[1];
    const hasExpired =
      maxAge === undefined
        ? Date.parse(/;\s*expires=([^;]*)/i.exec(line)?.[1] ?? '') <= Date.now()
        : Number(maxAge) <= 0;
    this.cookies.delete(name);
    if (!hasExpired) this.cookies.set(name, pair);
    const [oldest = ''] = this.cookies.keys();
    if (this.cookies.size > cookiesMax) this.cookies.delete(oldest);
  }
}

/** Each request has its own connection. On a reused one, a node's earlier death would look like an unknown outcome. */
async function exchange(
  origin: string,
  { tls }: Target,
  { method, path, headers, body, signal }: Outgoing,
  connectMs: number,
): Promise<Answer> {
  const isTls = origin.startsWith('https');
  const name = new URL(origin).hostname.replace(/^\[|\]$/g, '');
  const request = (isTls ? tlsRequest : plainRequest)(origin, {
    // Verify the certificate against the node's host name, because the `Host` header may name the application's site
    // instead.
    servername: isIP(name) === 0 ? name : '',
    ...tls,
    method,
    path,
    signal,
    agent: false,
    headers: Object.fromEntries(headers),
  });
  const giveUp = (ms: number): NodeJS.Timeout =>
    setTimeout(() => request.destroy(Object.assign(new Error(`no answer in ${ms} ms`), { code: 'Timeout' })), ms);
  let timer = giveUp(connectMs);
  let outcome: CallOutcome = 'not-applied';
  request.on('socket', (socket) =>
    socket.once(isTls ? 'secureConnect' : 'connect', () => {
      clearTimeout(timer);
      timer = giveUp(requestMsMax);
      outcome = 'unknown';
      request.end(body);
    }),
  );
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request.on('response', resolve).on('error', reject),
    );
    const chunks: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of response) {
      if ((bytes += chunk.length) > bodyBytesMax) throw new Error(`the body has over ${bodyBytesMax} bytes`);
      chunks.push(chunk);
    }
    return { status: response.statusCode ?? 500, headers: headersOf(response), body: Buffer.concat(chunks) };
  } catch (error) {
    const { message, code = 'RequestFailed' } = error as NodeJS.ErrnoException;
    throw new RequestError(`${origin}: ${message}`, code, outcome);
  } finally {
    clearTimeout(timer);
  }
}
