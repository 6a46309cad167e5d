import { randomBytes } from 'node:crypto';
import { type Caller, visitorAt, withoutToken } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { embeddedClient } from '@kimberlite/client/embedded';
import type { CallerOrVisitor } from '@kimberlite/functions';
import { z } from 'zod';
import type { Fleet } from './fleet.ts';
import type { OpenLocal } from '../network/client/local-socket.ts';

// A relay is a client inside a node that calls functions for many callers. In place of a token, its calls may carry the caller
// itself as JSON. Only a local socket can be a relay's, and a node that forwards one proves that to its peer. The
// exception is the relay of an action whose tenant has just moved: it follows with its node's proof, and is trusted for that tenant.

/** Starts each such token, so that text from a user that a relay passes on can never name a caller. */
export const ownRelayKey = randomBytes(16).toString('hex');

/** By itself, a relay can only ask for the kinds of the functions. */
export const relayCaller: Caller = {
  role: 'call',
  tenantId: 'all',
  tables: [],
  issuer: '(relay)',
  subject: null,
  internalRole: 'call',
  ...withoutToken,
};

export const relayClient = (openLocal: OpenLocal, fleet: Fleet): Database =>
  embeddedClient(undefined, () => openLocal(false, true), fleet.access(false, ownRelayKey));

/** The `token` of a relay's call for this caller. */
export const vouchFor = (caller: Caller): string => ownRelayKey + JSON.stringify(caller);

const internal = { role: 'admin', tables: null } as const;

/** What the serving replica needs to check a verified token, as it does the token of a single call. */
const claimsOf = ({ tenantId, subject, tokenId, issuedAtMs, expiresAtMs, tables }: Caller) => ({
  isPerCall: true as const,
  tokenId,
  // Revoking the subject "anonymous" must not reach a token that only has that id.
  issuedAtMs: subject === null ? Number.MAX_SAFE_INTEGER : issuedAtMs,
  expiresAtMs,
  ...(tables !== null && { internalTables: tables }),
  ...(tenantId === 'all' && { coversAllTenants: true }),
});

/**
 * The `token` for the calls of an action or a route. `holder` is absent for a started action, and for an unrestricted caller.
 * `subject` is always the id, because release 0.4.0 derives idempotency keys from it.
 */
export function internalToken(tenantId: number, { id, role, issuer }: CallerOrVisitor, holder?: Caller): string {
  const lacksSubject = holder === undefined ? id === 'anonymous' : holder.subject === null;
  return vouchFor({
    tenantId,
    issuer,
    subject: id,
    internalRole: role,
    ...internal,
    ...(lacksSubject && { lacksSubject }),
    ...(holder?.isPerCall === true ? claimsOf(holder) : withoutToken),
  });
}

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
    tokenId: z.string().nullable(),
    issuedAtMs: z.number(),
    expiresAtMs: z.number(),
  }),
]);

/** The caller that another cluster's relay names, or null. It can name only a visitor, or the caller of a run that `mayActFor` allows. */
export function foreignCaller(json: string, mayActFor: (tenantId: number) => boolean): Caller | null {
  try {
    const named = foreignSchema.parse(JSON.parse(json));
    if ('isVisitor' in named) return visitorAt(named.subject);
    return mayActFor(named.tenantId) ? { ...named, ...internal } : null;
  } catch {
    return null;
  }
}

/** Null for any other token. */
export function vouchedCaller(token: string, relayKey: string | undefined): Caller | null {
  if (relayKey === undefined || !token.startsWith(relayKey)) return null;
  const named = JSON.parse(token.slice(relayKey.length)) as Caller & { readonly coversAllTenants?: true };
  // Any tenant's revocation ends such a token. Its name has the run's tenant, because another cluster accepts no other.
  return named.coversAllTenants === true ? { ...named, tenantId: 'all' } : named;
}
