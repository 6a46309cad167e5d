import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, err, ok, type Result } from '@kimberlite/base';
import { type Answer, errorAnswer, type ErrorReport } from '@kimberlite/node-base/answers';
import type { NodeMetrics } from '../metrics/metrics.ts';
import { nameEndpoints } from '../callers/endpoints-header.ts';
import { remoteAddressOf } from '../network/client/proxy-protocol.ts';
import { isEncrypted } from '../security/node-tls.ts';
import type { Visitors } from '../security/visitors.ts';
import { ClusterDialer } from './cluster-dialer.ts';
import { type Fleet, proofHeader } from './fleet.ts';
import { formatForwarded, forwardedHeader, forwardedOf } from './forwarded.ts';
import type { HttpRequest } from '../network/client/simple-request.ts';
import type { HttpResponse } from '../network/client/simple-response.ts';

export interface RequestForwarderOptions {
  readonly fleet: Fleet;
  readonly visitors: Visitors;
  readonly metrics: NodeMetrics;
}

/** A call or a route's request that this cluster has not run, because its tenant has moved. */
export interface MovedRequest {
  readonly request: HttpRequest;
  readonly response: HttpResponse;
  /** Aborted once the caller has gone. */
  readonly signal: AbortSignal;
  readonly body: Buffer;
  /** This cluster's `TenantMoved`, whose endpoints an operator has set. */
  readonly moved: ErrorReport;
  /** How long the other cluster may take to run it. */
  readonly timeoutMs: number;
  /** The URL that the caller requested. Set only for a route. */
  readonly url?: string;
  readonly siteOrigin?: string | undefined;
}

interface Failure {
  readonly why: string;
  readonly mayHaveRun: boolean;
}

/** The most clusters that may forward one request, in case their records point at each other. */
const hopsMax = 8;
/** The time allowed for connecting, including the TLS handshake. */
const connectTimeoutMs = 2_000;
/** How long a request waits for the other cluster to activate the tenant, and the pauses between its attempts. */
const switchWait = { totalMs: 10_000, firstMs: 20, longestMs: 250 } as const;
/** Added to a forwarded request's timeout, so that the other cluster can report a timeout itself. */
const marginMs = 2_000;
/** An endpoint that has failed is tried last for this long. */
const avoidMs = 10_000;
/**
 * The most requests in flight to one other cluster, so that a cluster that hangs leaves most of this node's capacity to
 * other tenants.
 */
export const runningMax = 1_024;

/** Headers that concern one connection. */
const hopByHop = /^(connection|keep-alive|proxy-.*|te|trailer|transfer-encoding|upgrade|expect|host)$/;

const endToEnd = (headers: IncomingHttpHeaders): IncomingHttpHeaders =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !hopByHop.test(name)));

/**
 * The path to forward to. A function call gets an explicit `tenantId`, because the other cluster may have a different
 * default tenant.
 */
function pathOf({ request: { url: path = '/' }, url, moved }: MovedRequest): string {
  if (url !== undefined) return path;
  const [name, search] = path.split('?', 2);
  const parameters = new URLSearchParams(search);
  parameters.set('tenantId', String(moved['tenantId']));
  return `${name}?${parameters}`;
}

function failureReport(moved: ErrorReport, { why, mayHaveRun }: Failure): ErrorReport {
  const message = `${moved.message}. This node could not complete the request there: ${why}`;
  return { ...moved, message, ...(mayHaveRun ? { code: 'Timeout', outcome: 'unknown' } : { retryable: true }) };
}

/** Passes requests on to their tenant's cluster with the caller's own credentials, which a redirect would lose. */
export class RequestForwarder {
  private readonly options: RequestForwarderOptions;
  private readonly dialer: ClusterDialer;
  private readonly avoided = new Set<string>();
  private readonly running = new Map<unknown, number>();
  private turn = 0;

  constructor(options: RequestForwarderOptions) {
    this.options = options;
    this.dialer = new ClusterDialer(options.fleet);
  }

  /** Resolves with this node's own answer, or with null once it has relayed the other cluster's. */
  async forward(given: MovedRequest): Promise<Answer | null> {
    const { request, response, moved } = given;
    const { fleet } = this.options;
    // Without endpoints there is nowhere to forward to. The node's SDK client reports such a `TenantMoved` for a call
    // that later calls overtook while a move was aborted.
    if (moved['endpoints'] === undefined) return errorAnswer(moved);
    nameEndpoints(response, moved);
    const hops = forwardedOf(request, fleet)?.hops ?? 0;
    const phase = fleet.recordOf(Number(moved['tenantId']))?.phase;
    // Refuse to forward in a loop. While a move switches over, each of the two clusters names the other as the tenant's
    // home.
    if (hops >= hopsMax || (hops > 0 && phase !== 'released' && phase !== 'moved'))
      return { ...errorAnswer({ ...moved, retryable: true }), headers: { [forwardedHeader]: 'refused' } };
    const crowded = this.admit(moved, given.signal);
    if (crowded !== null) return errorAnswer(crowded);
    const answered = await this.sendUntilServed(given);
    return answered.ok ? this.relay(answered.value, given) : errorAnswer(failureReport(moved, answered.error));
  }

  /** Counts a request for another cluster until `ended` fires, or returns its refusal. */
  admit(moved: ErrorReport, ended: AbortSignal): ErrorReport | null {
    const { cluster } = moved;
    const running = this.running.get(cluster) ?? 0;
    if (running >= runningMax)
      return failureReport(moved, { why: `${runningMax} requests are waiting for it`, mayHaveRun: false });
    if (ended.aborted) return null;
    this.running.set(cluster, running + 1);
    ended.addEventListener('abort', () => this.running.set(cluster, (this.running.get(cluster) ?? 1) - 1));
    return null;
  }

  close(): void {
    this.dialer.close();
  }

  private async sendUntilServed(given: MovedRequest): Promise<Result<IncomingMessage, Failure>> {
    const deadlineMs = performance.now() + Math.min(given.timeoutMs, switchWait.totalMs);
    for (let retries = 0; ; retries++) {
      const sent = await this.sendToAny(given);
      if (!sent.ok || sent.value.headers[forwardedHeader] === undefined) return sent;
      sent.value.resume();
      const pauseMs = backoffMs(switchWait.firstMs, retries, { maxMs: switchWait.longestMs });
      if (performance.now() + pauseMs > deadlineMs) return err({ why: 'the move has not finished', mayHaveRun: false });
      await sleep(pauseMs);
    }
  }

  /** Tries another endpoint only if no connection was made, so a request never runs twice. */
  private async sendToAny(given: MovedRequest): Promise<Result<IncomingMessage, Failure>> {
    const { avoided } = this;
    const all = given.moved['endpoints'] as readonly string[];
    const first = this.turn++ % all.length;
    const endpoints = [...all.slice(first), ...all.slice(0, first)];
    const reasons = new Set<string>();
    for (const endpoint of endpoints.sort((a, b) => Number(avoided.has(a)) - Number(avoided.has(b)))) {
      const sent = await this.send(given, endpoint);
      if (sent.ok || given.signal.aborted) return sent;
      if (!avoided.has(endpoint)) setTimeout(() => avoided.delete(endpoint), avoidMs).unref();
      avoided.add(endpoint);
      if (sent.error.mayHaveRun) return sent;
      reasons.add(sent.error.why);
    }
    return err({ why: [...reasons].join('; '), mayHaveRun: false });
  }

  private headersOf({ request, body, moved, url, siteOrigin }: MovedRequest): IncomingHttpHeaders {
    const { fleet, visitors } = this.options;
    const before = forwardedOf(request, fleet);
    const { origin = before?.origin, ...headers } = endToEnd(request.headers);
    const hops = (before?.hops ?? 0) + 1;
    return {
      ...headers,
      'content-length': String(body.length),
      'kimberlite-tenant': String(moved['tenantId']),
      'x-forwarded-for': [headers['x-forwarded-for'] ?? [], remoteAddressOf(request.socket)].flat().join(', '),
      [forwardedHeader]: formatForwarded({ hops, origin, url, siteOrigin, address: visitors.addressOf(request) }),
      [proofHeader]: fleet.proof,
    };
  }

  private send(given: MovedRequest, endpoint: string): Promise<Result<IncomingMessage, Failure>> {
    const { request, body, signal, timeoutMs } = given;
    let mayHaveRun = false;
    return new Promise<IncomingMessage>((resolve, reject) => {
      const outgoing = this.dialer.request(endpoint, {
        method: request.method,
        path: pathOf(given),
        headers: this.headersOf(given),
        isEncrypted: isEncrypted(request.socket),
      });
      const isSecure = outgoing.protocol === 'https:';
      const limit = (ms: number, what: string): NodeJS.Timeout =>
        setTimeout(() => outgoing.destroy(new Error(`no ${what} within ${ms} ms`)), ms);
      let timer = limit(connectTimeoutMs, 'connection');
      const connected = (): void => {
        clearTimeout(timer);
        timer = limit(timeoutMs + marginMs, 'answer');
        mayHaveRun = true;
        outgoing.end(body);
      };
      const abandon = (): void => void outgoing.destroy(new Error('the caller has gone'));
      outgoing.on('error', reject).once('response', resolve);
      outgoing.once('socket', (socket) =>
        outgoing.reusedSocket ? connected() : socket.once(isSecure ? 'secureConnect' : 'connect', connected),
      );
      outgoing.once('close', () => {
        clearTimeout(timer);
        signal.removeEventListener('abort', abandon);
      });
      if (signal.aborted) abandon();
      else signal.addEventListener('abort', abandon);
    }).then(ok, (error: NodeJS.ErrnoException) => err({ why: error.message || String(error.code), mayHaveRun }));
  }

  private async relay(answer: IncomingMessage, { response, signal }: MovedRequest): Promise<null> {
    const { statusCode = 502, headers } = answer;
    this.options.metrics.countResponse(statusCode);
    response.writeHead(statusCode, endToEnd(headers));
    // Send the headers with an empty write, because `flushHeaders` would encode their bytes as UTF-8.
    if (headers['content-length'] === undefined) response.write(Buffer.alloc(0));
    const body = new Writable({ write: (bytes: Buffer, _, written) => void response.write(bytes, written) });
    // If either side breaks off, the other's connection is closed, which is all that can be reported.
    await pipeline(answer, body, { signal }).then(
      () => response.end(),
      () => response.destroy(),
    );
    return null;
  }
}
