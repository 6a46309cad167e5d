import { backoffMs, err, ok, parseToken, redactTokens, type Result } from '@kimberlite/base';
import type { Credential, Credentials } from '../session/credentials.ts';
import { describeError } from '../transport/socket.ts';
import { inBackground, type Timer, timerMsMax } from '../transport/timers.ts';
import { readHints, type TokenHints } from './token-hints.ts';

/** A signed JWT, or a function that returns a current one. */
export type Token = string | (() => string | Promise<string>);

/** Returns a current token, or null while the user is signed out. It throws if it cannot tell. */
export type SessionToken = () => string | null | Promise<string | null>;

/** Time allowed for one call of a token function. */
const fetchTimeoutMs = 10_000;
/** The shortest time between two calls of a token function. */
const fetchIntervalMs = 100;
/**
 * After the token function fails or its token is refused, requests for a token fail at once during a pause. The pause
 * doubles with each failure, up to this length.
 */
const pauseMaxMs = 1_000;
/** While the function returns null, it is called after pauses that double up to this length. */
const signedOutPauseMaxMs = 10_000;
/** The share of a token's remaining life after which it is replaced. The rest allows for retries and reconnecting. */
const refreshShare = 0.6;
/** The shortest delay of an early refresh, as a share of the token's lifetime. */
const retryShare = 0.05;

interface Held extends Credential, TokenHints {
  readonly receivedMs: number;
}

/** The token that all connections of one client share. Decides when to call the token function, and when to give up. */
export class TokenSource implements Credentials {
  /** The token or its function. It must stay a `#` member, so that `console.log` does not show it. */
  #token: Token | SessionToken | undefined;
  readonly #listeners = new Set<() => void>();
  #held: Held | null = null;
  #isUsable = false;
  /** When a node last refused a token; null if one has been accepted since. */
  #refusedMs: number | null = null;
  #failure: { readonly message: string; readonly untilMs: number; readonly isTemporary: boolean } | null = null;
  #failures = 0;
  #isFetching = false;
  #fetchedMs = -Infinity;
  /** The timer that starts the next call of the token function, or times out the running one. */
  #timer: Timer | undefined;
  #isClosed = false;
  /**
   * Whether calls without a timeout wait for a new token, instead of failing, when the token has expired or is
   * temporarily unavailable. It is set once the application uses `mutate` or changes the user with `setToken`.
   */
  isPatient = false;
  /**
   * Whether the client connects as an anonymous visitor when the token function returns null. If false, null counts as
   * a temporary failure.
   */
  mayVisit = false;
  /**
   * True after the token has been revoked or the client has become an anonymous visitor, until it gets another token.
   */
  isSignedOut = false;
  wasAccepted = false;
  #visits = 0;

  constructor(token: Token | SessionToken | undefined) {
    this.#token = token;
  }

  /** Why the latest attempt to log in failed, or null. */
  get problem(): string | null {
    return this.#failure?.message ?? null;
  }

  get canRefresh(): boolean {
    return typeof this.#token === 'function';
  }

  /** Calls the listener after each change, never from within a session's step. Returns a function that removes it. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  current(): Credential | null {
    return this.#isUsable ? this.#held : null;
  }

  request(): string | null {
    if (this.#isUsable) return null;
    if (this.#isClosed) return 'the client was closed';
    // While calls wait for the application to replace a fixed token, do not offer that token again. It is still
    // expired, so the client would keep reconnecting in vain.
    if (this.keepsCalls && !this.canRefresh) return this.problem;
    if (this.#failure === null || performance.now() >= this.#failure.untilMs) this.#renew();
    return this.problem;
  }

  isProblemTemporary(): boolean {
    return !this.#isClosed && this.#failure?.isTemporary === true;
  }

  get keepsCalls(): boolean {
    return this.isPatient && (this.isProblemTemporary() || /expired/.test(`${this.problem}`));
  }

  accepted(credential: Credential): void {
    if (credential !== this.current()) return;
    this.wasAccepted = true;
    this.#refusedMs = null;
    this.#failures = 0;
  }

  refused(credential: Credential, reason: string): void {
    if (credential !== this.current()) return;
    const nowMs = performance.now();
    // Count only a quick second refusal as a repeat. After a long outage, the replacement token may simply have expired
    // before any node saw it.
    const isRepeat = this.#refusedMs !== null && nowMs - this.#refusedMs < 2 * fetchTimeoutMs;
    this.#refusedMs = nowMs;
    this.#isUsable = false;
    // A refused visitor is only a temporary failure, because the cluster may admit the function's next token.
    if (this.mayVisit) return this.#fail(reason);
    this.isSignedOut = /revoked/.test(reason);
    if (this.canRefresh && (!isRepeat || this.#isFetching)) this.#renew();
    else this.#fail(reason, false);
  }

  /** Calls the function now, and resolves when it has returned or failed. */
  askAgain(): Promise<void> {
    this.#renew();
    return new Promise((resolve) => {
      const unsubscribe = this.subscribe(() => resolve(unsubscribe()));
    });
  }

  /** Takes later tokens from another source. */
  replace(token: Token | SessionToken | undefined): void {
    this.#token = token;
    this.#renew();
  }

  close(): void {
    this.#isClosed = true;
    this.#token = undefined;
    clearTimeout(this.#timer);
    this.#notify();
  }

  #renew(): void {
    const token = this.#token;
    if (this.#isFetching || this.#isClosed) return;
    this.#failure = null;
    if (token === undefined) return this.#use(undefined);
    if (typeof token === 'string') return this.#receive(token, 'the token');
    this.#isFetching = true;
    clearTimeout(this.#timer);
    const delayMs = Math.max(0, this.#fetchedMs + fetchIntervalMs - performance.now());
    this.#timer = setTimeout(() => void this.#fetch(token), delayMs);
  }

  async #fetch(token: () => unknown): Promise<void> {
    this.#fetchedMs = performance.now();
    const result = await new Promise<unknown>((resolve, reject) => {
      this.#timer = setTimeout(() => reject(new Error(`no result within ${fetchTimeoutMs} ms`)), fetchTimeoutMs);
      Promise.resolve(token()).then(resolve, reject);
    }).then(ok, err);
    clearTimeout(this.#timer);
    this.#isFetching = false;
    if (this.#isClosed) return;
    if (token !== this.#token) this.#renew();
    else if (result.ok) this.#receive(result.value, 'the result of the token function');
    else this.#fail(`the token function failed: ${describeError(result.error)}`);
    if (!this.mayVisit || !this.canRefresh) return;
    this.#notify();
    this.#timer = inBackground(
      () => this.#renew(),
      backoffMs(fetchIntervalMs, this.#visits++, { maxMs: signedOutPauseMaxMs }),
    );
  }

  #receive(value: unknown, what: string): void {
    if (value === null && this.mayVisit) return this.#visit();
    const token = parseToken(value);
    if (token.ok) this.#use(token.value);
    else this.#fail(`${what} is ${token.error}; use a token from \`kimberlite token create\` or createToken`);
  }

  #visit(): void {
    if (this.#visits > 0 && !this.#isUsable)
      this.#fail('the token function returned null, and this cluster requires a token');
    else this.#use(undefined);
    this.isSignedOut = true;
  }

  #use(token: string | undefined): void {
    this.isSignedOut = false;
    const held = this.#held;
    this.#isUsable = true;
    this.#notify();
    if (held !== null && held.reveal().token === token) return this.#refreshIn(held, 0);
    const hints = readHints(token ?? '');
    const identityChanges = held === null ? 0 : held.identityChanges + Number(held.identity !== hints.identity);
    const reveal = () => (token === undefined ? {} : { token });
    this.#held = { ...hints, reveal, identityChanges, receivedMs: performance.now() };
    // Schedule the refresh by the time left, because a cached token has used part of its lifetime. Cap that time at the
    // lifetime, so that a wrong local clock cannot postpone the refresh.
    const leftMs = hints.expiresAtMs - Date.now();
    this.#refreshIn(this.#held, refreshShare * (leftMs > 0 ? Math.min(leftMs, hints.lifetimeMs) : hints.lifetimeMs));
  }

  /** Schedules an early refresh. Once the token's lifetime has passed, only a refusal causes another. */
  #refreshIn({ lifetimeMs, receivedMs }: Held, wantedMs: number): void {
    const isLive = performance.now() - receivedMs < lifetimeMs;
    if (!this.canRefresh || !isLive) return;
    this.#timer = inBackground(() => this.#renew(), Math.min(Math.max(wantedMs, retryShare * lifetimeMs), timerMsMax));
  }

  #fail(message: string, isTemporary: boolean = this.canRefresh): void {
    // An early refresh failed, and the old token still works.
    if (this.#isUsable && this.#held !== null) return this.#refreshIn(this.#held, 0);
    if (!this.mayVisit) clearTimeout(this.#timer);
    const pauseMs = backoffMs(fetchIntervalMs, this.#failures++, { maxMs: pauseMaxMs });
    this.#failure = { message: redactTokens(message), untilMs: performance.now() + pauseMs, isTemporary };
    this.#notify();
  }

  #notify(): void {
    queueMicrotask(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}

/** Waits for a usable credential, or for the reason why there is none. */
export function acquire(tokens: TokenSource): Promise<Result<Credential, string>> {
  return new Promise((resolve) => {
    const check = (): void => {
      const problem = tokens.request();
      const credential = tokens.current();
      if (credential !== null) resolve(ok(credential));
      else if (problem !== null) resolve(err(problem));
      else return;
      unsubscribe();
    };
    const unsubscribe = tokens.subscribe(check);
    check();
  });
}
