import type { Callers, Identified, Identity, Reached, Share } from '@kimberlite/app-runtime/ports';
import { err, ok, type Result } from '@kimberlite/base';
import { type CallDenial, type Credentials, notPublicMessage, signedOut } from '@kimberlite/host';
import { type Answer, refusal } from '@kimberlite/node-base/answers';
import type { Authenticator, LoginResult } from '../security/authenticator.ts';
import { SubjectQuotas, type SubjectQuotasOptions } from './subject-quotas.ts';

export interface HttpCallersOptions extends SubjectQuotasOptions {
  readonly authenticator: Authenticator;
  readonly revocationOf: (credentials: Credentials) => CallDenial | null;
}

/** Finds out who makes a request, and keeps each caller within its limits. */
export class HttpCallers implements Callers {
  private readonly options: HttpCallersOptions;
  private readonly quotas: SubjectQuotas;

  constructor(options: HttpCallersOptions) {
    this.options = options;
    this.quotas = new SubjectQuotas(options);
  }

  /**
   * Authenticates a request. An undefined identity means a caller without restrictions. An invalid token is refused,
   * and never falls back to anonymous access.
   */
  identify(token: string | undefined, address: string): Identified | Promise<Identified> {
    const visitor = token === undefined ? this.options.visitors.credentialsOf(address) : undefined;
    if (visitor !== undefined) return ok(visitor);
    const login = this.options.authenticator.login(token, address);
    return login instanceof Promise ? login.then((checked) => this.identityOf(checked)) : this.identityOf(login);
  }

  private identityOf(login: LoginResult): Identified {
    if (!login.ok) {
      const { code, message } = login.error;
      return err(
        code === 'unauthenticated' ? refusal(401, 'Unauthenticated', message) : refusal(503, 'Unavailable', message),
      );
    }
    const { credentials, lapsed } = login.value;
    const denial = credentials && this.options.revocationOf(credentials);
    if (!denial) return ok(credentials && { lapsed, ...credentials });
    const { code, message } = denial;
    return err(code === 'Unauthenticated' ? refusal(401, code, message) : refusal(503, 'Unavailable', message));
  }

  /**
   * Why a caller that was admitted to the tenant has lost its access, as far as this node knows, or null. Expiry does
   * not count.
   */
  lapseOf({ caller, isVerified, lapsed }: Identity, tenantId: number, ignoresSignOut = false): string | null {
    if (caller.isVisitor === true) return this.options.visitors.admits(tenantId) ? null : notPublicMessage;
    const revocation = this.options.revocationOf({ caller, isVerified });
    if (revocation === null || (ignoresSignOut && revocation === signedOut)) return lapsed?.('ignore-expiry') ?? null;
    return revocation.message;
  }

  /**
   * Admits a request, and counts it against its caller's quota until `end` is called on the result. It checks that an
   * anonymous caller reaches only public functions, but does not check a token's permissions.
   */
  admit(credentials: Credentials | undefined, reached: Reached | null): Result<Share, Answer> {
    const caller = credentials?.isVerified === true ? credentials.caller : undefined;
    if (caller?.isVisitor === true && !(reached?.isPublic === true && this.options.visitors.admits(reached.tenantId)))
      return err(refusal(401, 'Unauthenticated', notPublicMessage));
    const problem = this.quotas.admit(caller);
    return problem === null ? ok(this.quotas.begin(caller)) : err(problem);
  }
}
