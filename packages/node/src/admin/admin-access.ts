import type { IncomingMessage } from 'node:http';
import type { Role } from '@kimberlite/base';
import { type Host, revokedMessage } from '@kimberlite/host';
import { type Authenticator, bearerToken } from '../security/authenticator.ts';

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

/** A role on all tenants, or `token` for any valid token, however limited. */
export type Requirement = Role | 'token';

/** Resolves to null if the request's token meets the requirement. Never rejects. */
export type AdminAccess = (request: IncomingMessage, route: string, role: Requirement) => Promise<AccessRefusal | null>;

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
export function adminAccess<State>(authenticator: Authenticator, host: () => Host<State>): AdminAccess {
  return async ({ headers, socket }, route, role) => {
    const login = await authenticator.login(bearerToken(headers), socket.remoteAddress);
    if (!login.ok) {
      return refusal(login.error.code === 'unauthenticated' ? 'Unauthenticated' : 'Unavailable', login.error.message);
    }
    const { credentials } = login.value;
    if (!credentials?.isVerified) return null;
    const { access } = host();
    if (access.isRevoked(credentials.caller)) return refusal('Unauthenticated', revokedMessage);
    if (role === 'token') return null;
    if (role === 'admin' && access.mayMissRevocations) {
      return refusal('Unavailable', 'this node is still catching up with the log; try again shortly');
    }
    const denial = access.authorizeRoute(credentials.caller, describeRoute(route), role);
    return denial === null ? null : refusal('PermissionDenied', denial);
  };
}
