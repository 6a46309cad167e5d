import type { IncomingMessage } from 'node:http';
import type { Caller, Role } from '@kimberlite/base';
import { type Host, revokedMessage } from '@kimberlite/host';
import { type Authenticator, bearerToken, type Login } from '../security/authenticator.ts';
import { remoteAddressOf } from '../network/client/proxy-protocol.ts';

/** Why an admin request was not run. It has the shape of an action's refusal. */
export interface AccessRefusal {
  readonly ok: false;
  readonly code: 'Unauthenticated' | 'PermissionDenied' | 'Unavailable';
  readonly reason: string;
  /** Whether the same request may be accepted shortly. */
  readonly again: boolean;
}

export const httpStatusOf: Readonly<Record<AccessRefusal['code'], number>> = {
  Unauthenticated: 401,
  PermissionDenied: 403,
  Unavailable: 503,
};

/** A role on all tenants, the right to deploy, or `token` for any valid token, however limited. */
export type Requirement = Role | 'deploy' | 'token';

/** Resolves to null if the request's token meets the requirement. Never rejects. */
export type AdminAccess = (request: IncomingMessage, route: string, role: Requirement) => Promise<AccessRefusal | null>;

export interface AdminGuard {
  readonly authorize: AdminAccess;
  /**
   * Whether the token of an already authorized request is still valid; check it before sending newly read data. False
   * once the token has expired or is revoked, or its key is no longer trusted, and while the node may have missed
   * revocations.
   */
  readonly isStillAdmitted: (request: IncomingMessage) => boolean;
  /** What an admitted request's token allows. Undefined if the node does not check tokens. */
  readonly grantOf: (request: IncomingMessage) => Caller | undefined;
}

const refusal = (code: AccessRefusal['code'], reason: string): AccessRefusal => ({
  ok: false,
  code,
  reason,
  again: code === 'Unavailable',
});

/** The route as it is logged. Unknown parameters are left out, in case a caller put a token there. */
function describeRoute(route: string): string {
  const [path = '', query] = route.split('?', 2);
  const known = [...new URLSearchParams(query)].filter(([name]) => ['address', 'to', 'dryRun'].includes(name));
  return (known.length === 0 ? path : `${path}?${new URLSearchParams(known)}`).slice(0, 400);
}

/** Guards the admin routes, on the admin port and on the client port. */
export function adminGuard<State>(authenticator: Authenticator, host: () => Host<State>): AdminGuard {
  const logins = new WeakMap<IncomingMessage, Login>();
  const isStillAdmitted = (request: IncomingMessage): boolean => {
    const login = logins.get(request);
    if (!login?.credentials?.isVerified) return login !== undefined;
    const { access } = host();
    return !login.lapsed?.() && !access.mayMissRevocations && !access.isRevoked(login.credentials.caller);
  };
  const authorize: AdminAccess = async (request, route, role) => {
    const { headers, socket } = request;
    const login = await authenticator.login(bearerToken(headers), remoteAddressOf(socket));
    if (!login.ok) {
      return refusal(login.error.code === 'unauthenticated' ? 'Unauthenticated' : 'Unavailable', login.error.message);
    }
    logins.set(request, login.value);
    const { credentials } = login.value;
    if (!credentials?.isVerified) return null;
    const { access } = host();
    if (access.isRevoked(credentials.caller)) return refusal('Unauthenticated', revokedMessage);
    if (role === 'token') return null;
    if ((role === 'admin' || role === 'deploy') && access.mayMissRevocations) {
      return refusal('Unavailable', 'this node is still catching up with the log; try again shortly');
    }
    const denial = access.authorizeRoute(credentials.caller, describeRoute(route), role);
    return denial === null ? null : refusal('PermissionDenied', denial);
  };
  const grantOf = (request: IncomingMessage): Caller | undefined => {
    const credentials = logins.get(request)?.credentials;
    return credentials?.isVerified ? credentials.caller : undefined;
  };
  return { authorize, isStillAdmitted, grantOf };
}
