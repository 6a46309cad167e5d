import { randomBytes } from 'node:crypto';
import { type Caller, tokenLengthMax, visitorAt, withoutToken } from '@kimberlite/base';
import { z } from 'zod';

// A relay is an SDK client inside a node that calls functions for many callers. In place of a token, its calls may
// carry the caller's identity as JSON. It has two uses.
//
// Before protocol version 5, it carries calls to the node's own cluster, over a local socket or an authenticated peer
// tunnel.
//
// It also carries the remaining calls of an action whose tenant has just moved. The relay then presents its node's
// signed proof to the new cluster, which trusts it for that tenant.

/**
 * The secret prefix of tokens in which this node states a caller's identity without a signature. Users do not know it,
 * so they cannot forge such a token.
 */
export const ownRelayKey = randomBytes(16).toString('hex');

/** The rights of a relay's own connection, which allow only asking for the kinds of the functions. */
export const relayCaller: Caller = {
  role: 'call',
  tenantId: 'all',
  tables: [],
  issuer: '(relay)',
  subject: null,
  internalRole: 'call',
  ...withoutToken,
};

/**
 * Builds the token in which this node vouches for a caller that it has already authenticated. If the caller of an
 * action or a route has access to all tenants, the token names `tenantId`, because another cluster trusts this node
 * only for the tenant that has moved.
 */
export function vouchFor(caller: Caller, tenantId: number): string {
  const coversAllTenants = caller.internalRole !== undefined && caller.tenantId === 'all';
  const named = coversAllTenants ? { ...caller, tenantId, coversAllTenants } : caller;
  const token = ownRelayKey + JSON.stringify(named);
  if (token.length <= tokenLengthMax || caller.signIn === undefined) return token;
  // The token is too long, so leave out the claims. Only a handler that reads them will then fail.
  return ownRelayKey + JSON.stringify({ ...named, signIn: { ...caller.signIn, claims: '' } });
}

export const signInSchema = z.object({
  claims: z.string(),
  tenantId: z.int().positive().nullable(),
  subject: z.string().nullable(),
  session: z.string().nullable(),
  issuedAtMs: z.number(),
});

const foreignSchema = z.union([
  z.object({ isVisitor: z.literal(true), subject: z.string() }),
  z.object({
    tenantId: z.int().positive(),
    issuer: z.string().nullable(),
    subject: z.string().nullable(),
    internalRole: z.enum(['visitor', 'timer', 'read', 'call', 'write', 'admin']),
    internalTables: z.array(z.string()).exactOptional(),
    lacksSubject: z.literal(true).exactOptional(),
    isPerCall: z.literal(true).exactOptional(),
    signIn: signInSchema.exactOptional(),
    tokenId: z.string().nullable(),
    issuedAtMs: z.number(),
    expiresAtMs: z.number(),
  }),
]);

/**
 * Parses the caller that a node of another cluster vouches for. Returns null unless it is an anonymous caller, or the
 * caller of an action or a route in a tenant that `mayActFor` allows.
 */
export function foreignCaller(json: string, mayActFor: (tenantId: number) => boolean): Caller | null {
  try {
    const named = foreignSchema.parse(JSON.parse(json));
    if ('isVisitor' in named) return visitorAt(named.subject);
    return mayActFor(named.tenantId) ? { ...named, role: 'admin', tables: null } : null;
  } catch {
    return null;
  }
}

/** The caller that a relay vouches for in this token. Null if the token is not a relay's. */
export function vouchedCaller(token: string, relayKey: string | undefined): Caller | null {
  if (relayKey === undefined || !token.startsWith(relayKey)) return null;
  const named = JSON.parse(token.slice(relayKey.length)) as Caller & { readonly coversAllTenants?: true };
  return named.coversAllTenants === true ? { ...named, tenantId: 'all' } : named;
}
