import type { IncomingHttpHeaders } from 'node:http';
import { readUnverifiedToken } from '@kimberlite/auth';
import {
  readUnverifiedSubject,
  type TokenRefusal,
  type TokenVerifier,
  withUnverifiedSignIn,
} from '@kimberlite/auth/verifier';
import { type Caller, callerFields, err, ok, type Result } from '@kimberlite/base';
import type { Credentials, Logger, Metrics } from '@kimberlite/host';
import { LogThrottle } from '../logging/log-throttle.ts';

/** An accepted login. */
export interface Login {
  /** Absent for an unrestricted caller without a token. */
  readonly credentials?: Credentials;
  /** Returns why the login has ended, or null. */
  readonly lapsed?: (expiry?: 'ignore-expiry') => string | null;
}

export type LoginResult = Result<Login, TokenRefusal>;

export interface AuthenticatorOptions {
  /** Null if the node has no authentication. */
  readonly verifier: TokenVerifier | null;
  readonly isRequired: boolean;
  /** Without a verifier, these tokens count as verified. */
  readonly issuedTokens?: ReadonlyMap<string, Caller> | undefined;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

const missingToken: TokenRefusal = {
  code: 'unauthenticated',
  message:
    'this cluster requires a token; pass `token` to the SDK, --token-file to the CLI, or a Bearer token over HTTP',
};

export const notJwtMessage = 'the token is not a JWT; create one with `kimberlite token create`';

/** The size of each of the cache's two generations. One holds about 16,000 usual tokens. */
const generationBytesMax = 16_777_216;
const entryBytes = 512;

export const bearerToken = ({ authorization = '' }: IncomingHttpHeaders): string | undefined =>
  /^Bearer +(\S+)$/i.exec(authorization)?.[1];

/**
 * A node without authentication believes any token's subject, also that of an identity provider's token without a
 * grant.
 */
function unverifiedLogin(token: string): Login {
  const caller = readUnverifiedToken(token);
  if (caller !== null) return { credentials: { caller: withUnverifiedSignIn(caller, token), isVerified: false } };
  const holder = readUnverifiedSubject(token);
  if (holder === null) return {};
  const unrestricted: Caller = { role: 'admin', tenantId: 'all', tables: null, ...holder };
  return { credentials: { caller: withUnverifiedSignIn(unrestricted, token), isVerified: false, isMapped: true } };
}

/** Failed logins that are logged per second. Anyone can cause them, from any number of addresses. */
const loggedFailuresMax = 10;

/**
 * Turns a token, or its absence, into a login. It checks a signature once, and the expiry and the signing key at every
 * use.
 */
export class Authenticator {
  readonly isRequired: boolean;
  private readonly options: AuthenticatorOptions;
  private readonly throttle = new LogThrottle();
  private logged = { second: 0, count: 0 };
  private recent = new Map<string, Login>();
  private older = new Map<string, Login>();
  private recentBytes = 0;

  constructor(options: AuthenticatorOptions) {
    this.options = options;
    this.isRequired = options.isRequired;
  }

  /** Returns a promise, which never rejects, only if there is a signature to check. */
  login(token: string | undefined, address: string | undefined): LoginResult | Promise<LoginResult> {
    const { verifier, metrics } = this.options;
    if (token === undefined) {
      if (this.isRequired) return this.refuse(missingToken, address);
      metrics.count('anonymous_logins_total', 1);
      return ok({});
    }
    const issued = verifier === null ? this.options.issuedTokens?.get(token) : undefined;
    if (issued !== undefined) return ok({ credentials: { caller: issued, isVerified: true } });
    const known = this.recent.get(token) ?? this.older.get(token);
    if (known !== undefined && (known.lapsed?.() ?? null) === null) return this.keep(token, known);
    if (verifier === null) return this.keep(token, unverifiedLogin(token));
    return verifier.verify(token).then((verified) => {
      if (!verified.ok) return this.refuse(verified.error, address);
      const { caller, isMapped, lapsed } = verified.value;
      return this.keep(token, { credentials: { caller, isVerified: true, isMapped }, lapsed });
    });
  }

  private keep(token: string, login: Login): LoginResult {
    if (this.recent.get(token) === login) return ok(login);
    if (this.recentBytes > generationBytesMax)
      [this.older, this.recent, this.recentBytes] = [this.recent, new Map(), 0];
    // Copy the token before caching it. It may be a slice of a string that would keep all its request's headers in
    // memory.
    this.recent.set(structuredClone(token), login);
    this.recentBytes += token.length + (login.credentials?.caller.signIn?.claims.length ?? 0) + entryBytes;
    return ok(login);
  }

  private refuse(refusal: TokenRefusal, address: string | undefined): LoginResult {
    const { logger, metrics } = this.options;
    const { message: reason, caller } = refusal;
    metrics.count('authentication_failures_total', 1);
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.logged.second) this.logged = { second, count: 0 };
    if (this.logged.count < loggedFailuresMax && this.throttle.shouldLog(`${address} ${caller?.tokenId} ${reason}`)) {
      this.logged.count += 1;
      logger.write('warn', 'authentication failed', { reason, address, ...(caller && callerFields(caller)) });
    }
    return err(refusal);
  }
}
