import { redactTokens } from '@kimberlite/base';
import type { Nulls } from '@kimberlite/kernel';
import { failure, KimberliteError } from './session/failure.ts';
import type { ClientTiming } from './session/limits.ts';
import type { Notice } from './session/session-types.ts';
import { awaitsDnsText, lookupWaitMaxMs } from './transport/socket.ts';
import { type AccessOptions, openAccess } from './access/access.ts';
import { durationRule, isDuration, isSignal, signalRule } from './driver/call-options.ts';
import { Driver } from './driver/driver.ts';
import type { Known, Only } from './calls/typed-rows.ts';
import type { BigintDatabase } from './api/bigint-client.ts';
import { Database } from './api/database.ts';

/** Options for {@link connect}. */
export interface ConnectOptions extends AccessOptions {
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
  /**
   * How `int` columns are returned. `'auto'` uses a number for safe integers and a bigint otherwise; `'bigint'` always
   * uses a bigint.
   * @default 'auto'
   */
  readonly ints?: 'auto' | 'bigint';
  /**
   * How every condition treats null, unless a query or watch sets its own `nulls`. With `'sql'`, a comparison with null
   * is unknown and matches nothing. With `'lowest'`, null is below every value, so `lt`, `lte`, `ne` and `not` can match
   * it. Tables from `defineTable` use `'sql'` regardless.
   * @default 'lowest'
   */
  readonly nulls?: Nulls;
  /**
   * Receives notices from the cluster, such as a quota that is nearly used. Each is delivered at most once. The
   * callback must not throw.
   */
  readonly onNotice?: (notice: Notice) => void;
  /** Aborts connecting. It has no effect once `connect` has resolved. */
  readonly signal?: AbortSignal;
  /** Overrides retry and failure-detection intervals. Most applications should keep the defaults. */
  readonly timing?: Partial<ClientTiming>;
}

const connectTimeoutMsDefault = 5_000;

function checkEndpoints(endpoints: unknown): asserts endpoints is readonly string[] {
  const complain = (what: string): never => {
    throw new TypeError(`connect: ${redactTokens(what)}; give endpoints like ['ws://127.0.0.1:7001'].`);
  };
  if (!Array.isArray(endpoints) || endpoints.length === 0) complain('endpoints must be a non-empty array');
  for (const endpoint of endpoints as readonly unknown[]) {
    if (typeof endpoint !== 'string' || !/^wss?:\/\/[^/\s]+\/?$/.test(endpoint))
      complain(`${JSON.stringify(endpoint)} is not a valid endpoint`);
  }
}

/** A browser does not reveal why a connection was refused. */
const pageAdvice = (origin: string | null): string =>
  origin === null
    ? ''
    : ` Nodes refuse web pages whose origin is not in allowedOrigins; this page's origin is ${origin}. A node with TLS needs a wss:// endpoint, and a certificate that this browser trusts.`;

/** Connects to a cluster, with a client that returns every int column as a bigint. */
export function connect<Options extends ConnectOptions & { readonly ints: 'bigint' }>(
  options: Known<Options> & Only<Options, ConnectOptions>,
): Promise<BigintDatabase>;
/**
 * Connects to a cluster. Resolves as soon as any replica answers, even if there is currently no primary.
 * @throws {@link KimberliteError} with `ConnectFailed` if no node answers in time, `Unauthenticated` if the token is
 * missing or refused, or `Aborted` if the signal fires.
 * @throws `TypeError` for an invalid option.
 * @example
 * const db = await connect({ endpoints: ['ws://127.0.0.1:7001'] });
 * const ada = await db.tenant(1).table('patients').get({ id: 1 });
 * await db.close();
 */
export function connect(options: ConnectOptions): Promise<Database>;
export async function connect(options: ConnectOptions): Promise<Database> {
  // Plain JavaScript may pass no options, or a list.
  checkEndpoints((options as Partial<ConnectOptions> | undefined)?.endpoints);
  const { endpoints, timeoutMs, ints = 'auto', connectTimeoutMs = connectTimeoutMsDefault, signal } = options;
  for (const [name, value] of Object.entries({ timeoutMs, connectTimeoutMs })) {
    if (value !== undefined && !isDuration(value)) throw new TypeError(`connect: ${name} ${durationRule}.`);
  }
  const { nulls = 'lowest' } = options;
  if (nulls !== 'lowest' && nulls !== 'sql') throw new TypeError(`connect: nulls must be 'sql' or 'lowest'.`);
  if (!isSignal(signal)) throw new TypeError(`connect: signal ${signalRule}.`);
  const timing = { ...options.timing, ...(timeoutMs === undefined ? {} : { callTimeoutMs: timeoutMs }) };
  const abortedFailure = (): KimberliteError =>
    new KimberliteError(failure('Aborted', 'not-applied', 'The signal was aborted while connecting.'));
  const isAborted = (): boolean => signal?.aborted === true;
  const access = await openAccess('connect', endpoints, options);
  const { platform: here, tokens } = access;
  // The signal may have fired during that await, and it does not fire again.
  if (isAborted()) throw abortedFailure();
  const driver = new Driver(access, endpoints, timing, options.onNotice ?? (() => {}));
  const lookupMs = options.connectTimeoutMs === undefined ? lookupWaitMaxMs : 0;
  const welcomed = await driver.open(connectTimeoutMs, lookupMs, signal);
  if (welcomed) return new Database(driver, ints, nulls);
  const unresolved = endpoints.filter(here.awaitsDns).map((endpoint) => `${endpoint}: ${awaitsDnsText}`);
  const caProblem = access.authorities?.isEmpty ? access.authorities.problem : null;
  const troubles = caProblem === null ? [...unresolved, ...driver.look().troubles] : [caProblem];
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
