import { Database } from './api/database.ts';
import { Driver, durationRule, isDuration, isSignal, signalRule } from './transport/driver.ts';
import { failure, KimberliteError } from './session/failure.ts';
import type { ClientTiming } from './session/limits.ts';
import type { Notice } from './session/session-types.ts';
import { awaitsDnsText, lookupWaitMaxMs, platform } from './transport/socket.ts';

export interface ConnectOptions {
  /** `ws://host:port` of client ports; any of them is enough, the others are learnt. */
  readonly endpoints: readonly string[];
  /** Milliseconds until `connect` gives up; default 5000, plus up to 30,000 of waiting for DNS. */
  readonly connectTimeoutMs?: number;
  /** Milliseconds of every call without its own; default 30,000. */
  readonly timeoutMs?: number;
  /** `auto`: ints are numbers when safe, else bigint. `bigint`: always bigint. */
  readonly ints?: 'auto' | 'bigint';
  /**
   * Hears what the cluster tells this client unasked, such as that a tenant's quota is nearly used. Each is told once; one
   * that is lost on the way is not told again. It must not throw.
   */
  readonly onNotice?: (notice: Notice) => void;
  /** Gives up on connecting. */
  readonly signal?: AbortSignal;
  /** Pauses and patience in detail; the defaults are meant to be kept. */
  readonly timing?: Partial<ClientTiming>;
}

const connectTimeoutMsDefault = 5_000;

function checkEndpoints(endpoints: unknown): asserts endpoints is readonly string[] {
  const complain = (what: string): never => {
    throw new TypeError(`connect: ${what}; give endpoints like ['ws://127.0.0.1:7001'].`);
  };
  if (!Array.isArray(endpoints) || endpoints.length === 0) complain('endpoints must be a non-empty array');
  for (const endpoint of endpoints as readonly unknown[]) {
    if (typeof endpoint !== 'string' || !/^wss?:\/\/[^/\s]+\/?$/.test(endpoint))
      complain(`${JSON.stringify(endpoint)} is not a valid endpoint`);
  }
}

/** A browser does not tell its pages why they were turned away. */
const pageAdvice = (origin: string | null): string =>
  origin === null
    ? ''
    : ` Nodes refuse web pages whose origin is not in allowedOrigins; this page's origin is ${origin}.`;

/**
 * Connects to a cluster. Resolves when any replica has answered, whether or not there is a primary just now;
 * rejects with code `ConnectFailed` when none did in time.
 */
export async function connect(options: ConnectOptions): Promise<Database> {
  // From plain JavaScript it may be left out, or be a list.
  checkEndpoints((options as Partial<ConnectOptions> | undefined)?.endpoints);
  const { endpoints, timeoutMs, ints = 'auto', connectTimeoutMs = connectTimeoutMsDefault, signal } = options;
  for (const [name, value] of Object.entries({ timeoutMs, connectTimeoutMs })) {
    if (value !== undefined && !isDuration(value)) throw new TypeError(`connect: ${name} ${durationRule}.`);
  }
  if (!isSignal(signal)) throw new TypeError(`connect: signal ${signalRule}.`);
  const timing = { ...options.timing, ...(timeoutMs === undefined ? {} : { callTimeoutMs: timeoutMs }) };
  const abortedFailure = (): KimberliteError =>
    new KimberliteError(failure('Aborted', 'not-applied', 'The signal was aborted while connecting.'));
  const isAborted = (): boolean => signal?.aborted === true;
  const here = await platform();
  // Also in the meantime: a signal that has fired does so no second time.
  if (isAborted()) throw abortedFailure();
  const driver = new Driver(here, endpoints, timing, options.onNotice ?? (() => {}));
  const lookupMs = options.connectTimeoutMs === undefined ? lookupWaitMaxMs : 0;
  const welcomed = await driver.open(connectTimeoutMs, lookupMs, signal);
  if (welcomed) return new Database(driver, ints);
  const unresolved = endpoints.filter(here.awaitsDns).map((endpoint) => `${endpoint}: ${awaitsDnsText}`);
  const troubles = [...unresolved, ...driver.look().troubles];
  await driver.close();
  if (isAborted()) throw abortedFailure();
  const said = troubles.length > 0 ? troubles.join('; ') : `${endpoints.join(', ')}: no answer`;
  const text = `No Kimberlite node answered within ${connectTimeoutMs} ms (${said}). Check that the cluster is running, that these are its client ports, and that nothing in between blocks WebSockets.${pageAdvice(here.origin)}`;
  throw new KimberliteError({ ...failure('ConnectFailed', 'not-applied', text), retryable: true });
}
