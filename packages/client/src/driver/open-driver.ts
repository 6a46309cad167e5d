import { redactTokens } from '@kimberlite/base';
import { type Access, type AccessOptions, openAccess } from '../access/access.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import type { ClientTiming } from '../session/limits.ts';
import type { Notice } from '../session/session-types.ts';
import { dnsAllowance, withLocalTroubles } from '../transport/ca-and-dns.ts';
import { durationRule, isDuration, isSignal, signalRule } from './call-options.ts';
import type { Driver } from './driver.ts';

/** The options with which every kind of client connects. */
export interface ConnectionOptions extends AccessOptions {
  /**
   * Client URLs, as `ws://host:port` or `wss://host:port`. One reachable node is enough; the client discovers the
   * others.
   */
  readonly endpoints: readonly string[];
  /**
   * Milliseconds allowed for the first connection. If omitted, up to 30,000 ms of waiting for DNS is allowed on top.
   * @default 5000
   */
  readonly connectTimeoutMs?: number;
  /**
   * Milliseconds allowed for each call that does not set its own `timeoutMs`.
   * @default 30000
   */
  readonly timeoutMs?: number;
  /** Aborts connecting. It has no effect once the client has connected. */
  readonly signal?: AbortSignal;
  /** Overrides retry and failure-detection intervals. Most applications should keep the defaults. */
  readonly timing?: Partial<ClientTiming>;
}

/** The options of the clients that have tenants. */
export interface TenantClientOptions extends ConnectionOptions {
  /**
   * Whether to follow a tenant that has moved to another cluster. If false, its calls and watches fail with
   * `TenantMoved`.
   * @default true
   */
  readonly followMoves?: boolean | undefined;
  /**
   * Receives notices, such as of a quota that is nearly used or a tenant that has moved. Each is delivered at most
   * once. The callback must not throw. Without it, `PositionWentBack` is printed as a warning.
   */
  readonly onNotice?: (notice: Notice) => void;
}

const connectTimeoutMsDefault = 5_000;

function checkEndpoints(caller: string, endpoints: unknown): asserts endpoints is readonly string[] {
  const complain = (what: string): never => {
    throw new TypeError(`${caller}: ${redactTokens(what)}; give endpoints like ['ws://127.0.0.1:7001'].`);
  };
  if (!Array.isArray(endpoints) || endpoints.length === 0) complain('endpoints must be a non-empty array');
  for (const endpoint of endpoints as readonly unknown[]) {
    if (typeof endpoint !== 'string' || !/^wss?:\/\/[^/\s]+\/?$/.test(endpoint))
      complain(`${JSON.stringify(endpoint)} is not a valid endpoint`);
  }
}

/** Lists the likely causes of a failed connection in a web page, because a browser does not reveal the real one. */
const pageAdvice = (origin: string | null): string =>
  origin === null
    ? ''
    : ` Nodes refuse web pages whose origin is not in allowedOrigins; this page's origin is ${origin}. A node with TLS needs a wss:// endpoint, and a certificate that this browser trusts.`;

/** Throws a `TypeError` that starts with the name of the `caller`. */
export function checkConnectionOptions(caller: string, options: TenantClientOptions): void {
  // The cast allows for plain JavaScript callers that pass no options, or the list of endpoints itself.
  checkEndpoints(caller, (options as Partial<ConnectionOptions> | undefined)?.endpoints);
  const { timeoutMs, connectTimeoutMs, signal, followMoves = true } = options;
  if (typeof followMoves !== 'boolean') throw new TypeError(`${caller}: followMoves must be true or false.`);
  for (const [name, value] of Object.entries({ timeoutMs, connectTimeoutMs })) {
    if (value !== undefined && !isDuration(value)) throw new TypeError(`${caller}: ${name} ${durationRule}.`);
  }
  if (!isSignal(signal)) throw new TypeError(`${caller}: signal ${signalRule}.`);
}

/**
 * Resolves with the driver from `create` once a node has answered, or explains why none did. The options must have been
 * checked.
 */
export async function openDriver<D extends Driver>(
  caller: string,
  options: TenantClientOptions,
  create: (access: Access, timing: Partial<ClientTiming>) => D,
  waits = true,
): Promise<D> {
  const { endpoints, timeoutMs, connectTimeoutMs = connectTimeoutMsDefault, signal } = options;
  const timing = { ...options.timing, ...(timeoutMs === undefined ? {} : { callTimeoutMs: timeoutMs }) };
  const abortedFailure = (): KimberliteError =>
    new KimberliteError(failure('Aborted', 'not-applied', 'The signal was aborted while connecting.'));
  const isAborted = (): boolean => signal?.aborted === true;
  const access = await openAccess(caller, endpoints, options);
  // Check the signal now. If it fired during `openAccess`, a listener that is added later would never run.
  if (isAborted()) throw abortedFailure();
  const driver = create(options.followMoves === false ? access : { ...access, movedPlatform: access.platform }, timing);
  if (!waits) return driver;
  const { platform: here, tokens } = driver.access;
  const excusedMs = options.connectTimeoutMs === undefined ? dnsAllowance(here, endpoints) : null;
  const welcomed = await driver.open(connectTimeoutMs, excusedMs, signal);
  if (welcomed) return driver;
  const troubles = withLocalTroubles(driver.look().troubles, access, endpoints);
  const tokenProblem =
    tokens.current() === null
      ? (tokens.problem ??
        `the token function did not return within ${connectTimeoutMs} ms; check it, or raise connectTimeoutMs`)
      : null;
  await driver.close();
  if (isAborted()) throw abortedFailure();
  if (tokenProblem !== null) throw new KimberliteError(failure('Unauthenticated', 'not-applied', `${tokenProblem}.`));
  const reasons = troubles.length > 0 ? troubles.join('; ') : `${endpoints.join(', ')}: no answer`;
  const text = `No Kimberlite node answered within ${connectTimeoutMs} ms (${reasons}). Check that the cluster is running, that these are its client ports, and that nothing in between blocks WebSockets.${pageAdvice(here.origin)}`;
  throw new KimberliteError({ ...failure('ConnectFailed', 'not-applied', text), retryable: true });
}
