import type { IncomingHttpHeaders } from 'node:http';
import { readUnverifiedToken } from '@kimberlite/auth';
import { readUnverifiedSubject, type TokenRefusal, type TokenVerifier } from '@kimberlite/auth/verifier';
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

export const bearerToken = ({ authorization = '' }: IncomingHttpHeaders): string | undefined =>
  /^Bearer +(\S+)$/i.exec(authorization)?.[1];

/** A node without authentication believes any token's subject, also that of an identity provider's token without a grant. */
function unverifiedLogin(token: string): Login {
  const caller = readUnverifiedToken(token);
  if (caller !== null) return { credentials: { caller, isVerified: false } };
  const holder = readUnverifiedSubject(token);
  if (holder === null) return {};
  const unrestricted: Caller = { role: 'admin', tenantId: 'all', tables: null, ...holder };
  return { credentials: { caller: unrestricted, isVerified: false, isMapped: true } };
}

/** Failed logins that are logged per second. Anyone can cause them, from any number of addresses. */
const loggedFailuresMax = 10;

/** Turns a token, or its absence, into a login. */
export class Authenticator {
  readonly isRequired: boolean;
  private readonly options: AuthenticatorOptions;
  private readonly throttle = new LogThrottle();
  private logged = { second: 0, count: 0 };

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
    if (verifier === null) {
      const issued = this.options.issuedTokens?.get(token);
      return ok(issued === undefined ? unverifiedLogin(token) : { credentials: { caller: issued, isVerified: true } });
    }
    return verifier.verify(token).then((verified) => {
      if (!verified.ok) return this.refuse(verified.error, address);
      const { caller, isMapped, lapsed } = verified.value;
      return ok({ credentials: { caller, isVerified: true, isMapped }, lapsed });
    });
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
