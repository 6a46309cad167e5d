import { parseToken } from '@kimberlite/base';
import { readHints, subjectOf } from '../access/token-hints.ts';
import { type SessionToken, type Token, TokenSource } from '../access/token-source.ts';
import type { FunctionCalls } from '../functions/function-calls.ts';
import { sleep } from '../transport/timers.ts';

/** One user's connections and calls. Users share none, so that a call can only be sent as the user who made it. */
export interface Login {
  readonly calls: FunctionCalls;
  readonly tokens: TokenSource;
  /**
   * The user whom the token identifies. Null for an anonymous visitor, and undefined until the token function has
   * returned.
   */
  identity?: string | null;
  subject?: string | null;
  /**
   * While the token function returns null, the user who was last signed in. Calls that a visitor may not make wait for
   * that user's next token.
   */
  owner?: string | undefined;
  /**
   * For a visitor's login, the login that replaced it when the token function returned a token. Calls that were refused
   * to the visitor may be repeated there.
   */
  heir?: Login;
  /** An earlier login of the same user. Its pending calls must finish before this login sends any. */
  earlier?: Login | undefined;
  /** Calls that have not ended. */
  pending: number;
}

/** The interval between checks of whether an earlier login's calls have ended. */
const drainMs = 50;
/** A placeholder identity for the user whom the token function will name first, while it has only returned null. */
const firstUser = 'first';
/**
 * A token function that never has a token. A login that uses it keeps its calls waiting until `#renew` gives it one.
 */
const noToken = (): null => null;

/** A client's current login, and the earlier ones that still have calls to finish. */
export class Logins {
  current: Login;
  /** Each login's latest token. It must stay a `#` member, which `console.log` does not show. */
  readonly #tokens = new Map<Login, string | undefined>();
  readonly #connect: (tokens: TokenSource, token: Token | undefined) => FunctionCalls;
  readonly #changed: (before?: Login) => void;

  /**
   * `changed` is called with the previous login after `set`, and without an argument when a token function has revealed
   * who the user is.
   */
  constructor(
    token: Token | undefined,
    connect: (tokens: TokenSource, token: Token | undefined) => FunctionCalls,
    changed: (before?: Login) => void,
  ) {
    this.#connect = connect;
    this.#changed = changed;
    this.current = this.#open(token);
  }

  all(): Login[] {
    return [...this.#tokens.keys()];
  }

  set(token: Token | undefined): void {
    const before = this.current;
    // Fail the calls that were waiting for the old token function's first token, because that function will not be
    // called again.
    if (before.owner === firstUser) before.owner = undefined;
    const unnamed = this.#find(firstUser);
    delete unnamed?.identity;
    void unnamed?.calls.driver.close();
    const known = typeof token === 'function' ? undefined : this.#renew(token);
    this.current = known ?? this.#open(token);
    this.current.owner = undefined;
    if (before !== this.current) void this.#retire(before);
    this.#changed(before);
  }

  /** The login of this user. If there is none, it opens one whose calls wait for that user's next token. */
  of(identity: string): Login {
    let login = this.#find(identity);
    if (login) return login;
    login = this.#open(noToken as never);
    login.identity = identity;
    void this.#retire(login);
    login.tokens.replace(noToken);
    return login;
  }

  #find(wanted: string | null): Login | undefined {
    return this.all().findLast(({ identity }) => identity === wanted);
  }

  /** Replaces the current login with a new one that uses the same token function, `source`. */
  #reopen(source: Token, owner?: string): void {
    const { isPatient } = this.current.tokens;
    this.set(source);
    this.current.owner = owner;
    this.current.tokens.isPatient = isPatient;
  }

  #open(token: Token | undefined): Login {
    const tokens = new TokenSource(typeof token === 'function' ? () => this.#fetch(login, token) : token);
    tokens.isPatient = this.#tokens.size > 0;
    const login: Login = { calls: this.#connect(tokens, token), tokens, pending: 0 };
    this.#tokens.set(login, undefined);
    if (typeof token !== 'function') this.#note(login, token);
    tokens.request();
    return login;
  }

  #note(login: Login, token: string | undefined): void {
    login.identity = identityOf(token);
    login.subject = subjectOf(token);
    this.#tokens.set(login, token);
    // Give the token to the earlier logins too. Their own tokens may have expired, and this login's calls wait for
    // their calls.
    for (let { earlier } = login; earlier; earlier = earlier.earlier) earlier.tokens.replace(token);
  }

  /** Gives the token to the login of its user, if there is one. */
  #renew(token: string | undefined): Login | undefined {
    const login = this.#find(identityOf(token));
    if (login) this.#note(login, token);
    login?.tokens.replace(token);
    return login;
  }

  /**
   * Calls the token function for a login, and notices a change of user. The result needs no check here: `TokenSource`
   * rejects one that is no token, and ignores any once the login is retired.
   */
  async #fetch(login: Login, source: Exclude<Token, string>): Promise<string | null> {
    const { tokens, calls } = login;
    // Wait for a visitor's calls. Those that are refused are repeated, and must go before this login's own calls.
    while (login.identity === undefined && this.all().some(isVisitorCalling)) await sleep(drainMs);
    let token: string | null;
    try {
      token = await (source as SessionToken)();
    } catch (error) {
      // Drop the results that were read with a revoked token, even if the token function cannot say who the user is
      // now.
      if (login === this.current && login.identity && tokens.isSignedOut) this.#changed({ ...login });
      throw error;
    }
    if (login !== this.current || !tokens.canRefresh) return token;
    if (token === null) this.#signOut(login, source);
    if (token === null || !parseToken(token).ok) return token;
    if (login.owner === firstUser) {
      const unnamed = this.#find(firstUser);
      login.owner = readHints(token).identity;
      if (unnamed) unnamed.identity = login.owner;
    }
    const hasOthersCalls = login.owner !== undefined && login.owner !== identityOf(token) && tokens.isPatient;
    if (hasOthersCalls || (tokens.mayVisit && calls.driver.isConnected(calls.tenantId))) {
      this.#signOut(login, source);
      this.#reopen(source);
      if (!hasOthersCalls) login.heir = this.current;
      return null;
    }
    login.owner = undefined;
    if (tokens.mayVisit) {
      // Turn this visitor's login into the user's instead of replacing it, because `connectFunctions` and calls may be
      // waiting for it to connect.
      tokens.mayVisit = false;
      delete login.identity;
      this.#changed(login);
    }
    if (login.identity === undefined) {
      login.earlier = this.#renew(token);
      this.#note(login, token);
      this.#changed();
    }
    // A client that only uses `api` sends its calls with the current token, whichever user that names, as `connect`
    // does.
    if (login.identity === identityOf(token) || !login.tokens.isPatient) this.#note(login, token);
    else this.set(source);
    while (login.earlier?.calls.driver.router.pending) await sleep(drainMs);
    return token;
  }

  /**
   * Handles null from the token function. A token that still works is kept, because a function may also return null for
   * a failed request.
   */
  #signOut(login: Login, source: Token): void {
    const { tokens, identity } = login;
    if (identity === null || tokens.current() !== null) return;
    if (identity !== undefined && (tokens.wasAccepted || login.pending > 0)) {
      this.#reopen(source, identity);
      return tokens.replace(noToken);
    }
    login.owner ??= identity ?? firstUser;
    const before = identity === undefined ? undefined : { ...login };
    tokens.mayVisit = true;
    login.earlier = undefined;
    this.#note(login, undefined);
    this.#changed(before);
  }

  async #retire(login: Login): Promise<void> {
    if (login.identity !== undefined) {
      // Keep the login's last token, because its token function would now return the next user's.
      login.tokens.replace(this.#tokens.get(login));
      do await sleep(drainMs);
      while (login.pending > 0 && login !== this.current);
    }
    if (login === this.current) return;
    this.#tokens.delete(login);
    await login.calls.driver.close();
  }
}

const isVisitorCalling = ({ owner, calls: { driver, tenantId } }: Login): boolean =>
  owner !== undefined && driver.isConnected(tenantId) && driver.router.pending > 0;

const identityOf = (token: string | undefined): string | null =>
  token === undefined ? null : readHints(token).identity;
