import { randomBytes } from 'node:crypto';
import { type Caller, tokenLengthMax, visitorAt, withoutToken } from '@kimberlite/base';
import { z } from 'zod';

// A relay is an SDK client inside a node that calls functions for many callers. In place of a token, its calls may
// carry the caller itself as JSON. Before protocol version 5 it reaches the node's own cluster, by a local socket that
// a forwarding node proves to its peer. It also finishes an action whose tenant has just moved: it follows with its
// node's proof, and is trusted for that tenant.

/**
 * The secret prefix of the tokens in which this node's relay names a caller. A user does not know it, so a token that
 * the relay only passes on can never name one.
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
 * The `token` of a relay's call for this caller. A run's caller must name the run's tenant, because another cluster
 * accepts no other.
 */
export function vouchFor(caller: Caller, tenantId: number): string {
  const coversAllTenants = caller.internalRole !== undefined && caller.tenantId === 'all';
  const named = coversAllTenants ? { ...caller, tenantId, coversAllTenants } : caller;
  const token = ownRelayKey + JSON.stringify(named);
  if (token.length <= tokenLengthMax || caller.signIn === undefined) return token;
  // Leave out the claims. Only a handler that reads them will then fail.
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
 * The caller that another cluster's relay names, or null. It can name only a visitor, or the caller of a run that
 * `mayActFor` allows.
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
