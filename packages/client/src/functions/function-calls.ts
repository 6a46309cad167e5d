import { encodeUtf8, isNatural, tokenLengthMax } from '@kimberlite/base';
import { idempotencyIdBytesMax } from '@kimberlite/language';
import { isName } from '@kimberlite/language/validation';
import { encodeQueryCall, invokeEncoder, pack } from '@kimberlite/wire/client';
import type { ReadOptions } from '../calls/call-types.ts';
import { answerText, cachedEncoders } from '../calls/named-calls.ts';
import { levelOf } from '../calls/read-results.ts';
import { retryableWithKey } from '../calls/retryable.ts';
import { invalidOption } from '../driver/call-options.ts';
import type { Driver } from '../driver/driver.ts';
import { type CallFailure, KimberliteError } from '../session/failure.ts';
import type { CallResult } from '../session/session-types.ts';
import type { MutationOptions } from './mutation-options.ts';

export type FunctionOptions = ReadOptions & MutationOptions;

/** Converts a call's result into what its caller receives. `isQuery` is true if the call was sent as a query. */
export type Finish<T> = (result: CallResult, isQuery: boolean) => T;

const optionNames = ['idempotencyKey', 'retryRejected', 'consistency', 'timeoutMs', 'signal', 'token'];
/**
 * Options that are accepted and ignored. TanStack Query passes them in the second argument of a `mutationFn`, which is
 * where a function takes its options.
 */
const ignoredNames = ['client', 'meta', 'mutationKey'];
/** The most tenants for which a client caches a `FunctionCalls`. A cluster has at most this many. */
const tenantsMax = 10_000;
/**
 * How often an action that was never sent gets another connection. The limit makes a lasting fault, such as a proxy
 * that refuses the path of actions, fail with its reason instead of a timeout.
 */
const actionRedialsMax = 3;

const invalid = (message: string, code: CallFailure['code'] = 'InvalidCommand'): KimberliteError =>
  new KimberliteError({ ...invalidOption(message), code });

// Whether the text has no lone surrogates. This short version keeps the general one out of browser bundles.
const isWellFormed = (text: string): boolean => !/\p{Cs}/u.test(text);

/** Rejects unknown options. If a mistake such as `idempotencyId` were ignored, a retry could commit twice. */
function checkOptions(options: FunctionOptions): void {
  if (typeof options !== 'object' || options === null) throw invalid('options: must be an object');
  for (const name in options) {
    if (!optionNames.includes(name) && !ignoredNames.includes(name))
      throw invalid(`${name}: is not an option; valid options are ${optionNames.join(', ')}`);
  }
  const { idempotencyKey: key } = options;
  if (key === undefined) return;
  if (typeof key !== 'string' || key === '' || !isWellFormed(key) || encodeUtf8(key).length > idempotencyIdBytesMax)
    throw invalid(`idempotencyKey: must be well-formed text of 1 to ${idempotencyIdBytesMax} bytes`);
}

/**
 * The token that one call is made with: undefined to use the client's own, or empty to call as an anonymous visitor.
 */
function tokenOf(options: FunctionOptions): string | undefined {
  if (!('token' in options)) return undefined;
  const token = options.token ?? '';
  if (typeof token === 'string' && token.length <= tokenLengthMax && isWellFormed(token)) return token.trim();
  throw invalid(`token: must be text of at most ${tokenLengthMax} characters`, 'Unauthenticated');
}

/** Sends one client's calls to one tenant's functions. Inputs and results are encoded text here. */
export class FunctionCalls {
  readonly driver: Driver;
  readonly tenantId: number;
  /** Whether each known function is a query. */
  readonly #kinds = new Map<string, boolean>([
    ['_schedule', false],
    ['_batch', true],
    ['_channel', true],
  ]);
  readonly #actions = new Set<string>();
  #learning: Promise<void> | null = null;
  readonly #encoderOf = cachedEncoders((name) => {
    this.#check(name);
    return invokeEncoder(name, this.tenantId);
  });

  constructor(driver: Driver, tenantId: number) {
    this.driver = driver;
    this.tenantId = tenantId;
  }

  /**
   * Calls a function by name. Throws at once for an invalid argument. It is not an async function, which would add a
   * suspended frame to every pending call.
   */
  call<T>(name: string, input: string, given: FunctionOptions = {}, finish: Finish<T>): Promise<T> {
    checkOptions(given);
    // A call with a weaker consistency must be a query. Assume so, because it must not wait for the primary to list the
    // kinds of the functions.
    let isQuery = (given.consistency ?? 'linearizable') !== 'linearizable' || this.#kinds.get(name);
    const end = (result: CallResult): T => {
      if (result.type !== 'failure') return finish(result, isQuery === true);
      if (result.failure.code === 'FunctionNotFound' && name[0] !== '_') {
        this.#kinds.delete(name);
        this.#actions.delete(name);
      }
      return finish(given.idempotencyKey === undefined ? result : retryableWithKey(result), isQuery === true);
    };
    if (isQuery !== undefined) return this.#send(name, input, isQuery, given).then(end);
    const packed = this.#commandBody(name, input, given);
    const token = tokenOf(given);
    const { driver, tenantId } = this;
    const startedMs = performance.now();
    let isAction = this.#actions.has(name);
    const decision = (isAction ? Promise.resolve() : this.#learnKinds()).then(() => {
      // Queue an empty read in place of an action. The action is sent once that is answered, and so waits for the
      // earlier calls, a connection and a token.
      if ((isAction ||= this.#actions.has(name))) return this.queryBody(null, '');
      // A name that is still unknown is sent as a mutation, and the primary says what is wrong with it.
      isQuery = this.#kinds.get(name) === true;
      return isQuery ? this.queryBody(name, input, token) : undefined;
    });
    let redials = 0;
    const act = (read: CallResult): T | Promise<T> => {
      if (!isAction || read.type === 'failure') return end(read);
      if (given.retryRejected) throw invalid('retryRejected: is not an option for an action');
      const request = { tenantId, name, input, token, idempotencyKey: given.idempotencyKey };
      return driver.action(request, given, startedMs).then((result) => {
        // An action runs at most once, so resend it only if its handler never started: after `TenantMoved` or
        // `ConnectFailed` with a known outcome. Another empty read first finds a node that serves the tenant.
        const code = result.type === 'failure' && result.failure.outcome !== 'unknown' && result.failure.code;
        if (code !== 'TenantMoved' && (code !== 'ConnectFailed' || ++redials > actionRedialsMax)) return end(result);
        const timeoutMs = Math.max(0, startedMs + (given.timeoutMs ?? driver.callTimeoutMs) - performance.now());
        return driver.query(this.queryBody(null, ''), levelOf(), { ...given, timeoutMs }, tenantId).then(act);
      });
    };
    return driver.mutation(packed, given, tenantId, decision).then(act);
  }

  /** The body of a query, or of a watch that follows it. */
  queryBody(name: string | null, input: string, token?: string): Uint8Array {
    return encodeQueryCall({ tenantId: this.tenantId, name, input, token });
  }

  #send(name: string, input: string, isQuery: boolean, options: FunctionOptions): Promise<CallResult> {
    if (!isQuery) return this.driver.mutation(this.#commandBody(name, input, options), options, this.tenantId);
    this.#check(name);
    return this.driver.query(
      this.queryBody(name, input, tokenOf(options)),
      levelOf(options.consistency),
      options,
      this.tenantId,
    );
  }

  #commandBody(name: string, input: string, options: FunctionOptions): Uint8Array {
    const encode = this.#encoderOf(name);
    const idempotencyId = options.idempotencyKey;
    const token = tokenOf(options);
    if ((idempotencyId ?? token) === undefined) return encode(input);
    return pack({
      type: 'Invoke',
      tenantId: this.tenantId,
      name,
      input,
      ...(idempotencyId && { idempotencyId }),
      ...(idempotencyId && options.retryRejected && { retryRejected: options.retryRejected }),
      ...(token !== undefined && { token }),
    });
  }

  #check(name: string): void {
    if (!isNatural(this.tenantId) || this.tenantId === 0)
      throw invalid('tenantId: must be a positive integer', 'InvalidTenantId');
    if (!isName(name)) throw invalid('name: is not a valid name for a function');
  }

  /**
   * Asks the cluster which functions are queries, mutations and actions. It has no timeout and never rejects: the
   * waiting calls have their own timeouts, and meet any problem themselves.
   */
  #learnKinds(): Promise<void> {
    this.#learning ??= this.driver
      .query(this.queryBody(null, ''), levelOf(), { timeoutMs: Infinity }, this.tenantId)
      .then((result) => {
        if (result.type !== 'answer') return;
        for (const [name, kind] of Object.entries(JSON.parse(answerText(result.answer) ?? '{}'))) {
          if (kind === 'action') this.#actions.add(name);
          else this.#kinds.set(name, kind === 'query');
        }
      })
      .catch(() => undefined)
      .then(() => {
        this.#learning = null;
      });
    return this.#learning;
  }
}

const callsByClient = new WeakMap<Driver, Map<number, FunctionCalls>>();

/**
 * Returns the cached `FunctionCalls` of a client and tenant, so that all their handles share what has been learned
 * about the functions' kinds.
 */
export function functionCalls(driver: Driver, tenantId: number): FunctionCalls {
  let byTenant = callsByClient.get(driver);
  if (byTenant === undefined) callsByClient.set(driver, (byTenant = new Map()));
  const calls = byTenant.get(tenantId) ?? new FunctionCalls(driver, tenantId);
  if (byTenant.size < tenantsMax) byTenant.set(tenantId, calls);
  return calls;
}
