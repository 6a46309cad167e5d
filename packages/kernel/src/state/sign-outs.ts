import type { SignIn } from '@kimberlite/base';
import { keyPart, namedKey } from '@kimberlite/language/packed';
import { signOutsTable } from '../rows/internal-tables.ts';
import type { RecentSignOuts, Revocations } from './revocations.ts';
import type { KernelState } from './state.ts';

// The tokens that a tenant revokes itself are recorded as rows of `$signOuts`, because there can be as many as it has
// users. As rows they are stored on disk, count against the tenant's quota, expire, and move with it. The operators'
// revocations (`revocations.ts`) are instead held in memory, with one limit for all tenants.

export type SignOutCells = readonly [kind: 'subject' | 'session' | 'tenant', name: string, at: number];

export const signOutKey = (kind: SignOutCells[0], name: string): string =>
  keyPart('text', false, kind) + keyPart('text', false, name);

/** The name in the row of kind `tenant`, which covers all of the tenant's tokens that were issued up to its time. */
export const everyToken = '*';
const everyTokenKey = signOutKey('tenant', everyToken);

/**
 * How many recently signed-out subjects and sessions are listed, so that a node need only check their connections. A
 * node that has fallen further behind checks all its connections.
 */
const recentNamesMax = 128;

export function withSignOut({ entries, expiring, position, signOuts }: Revocations, name: string): Revocations {
  // The sign-out covers every token, so record no list of names. Each node then checks all its connections.
  if (name === everyToken)
    return { entries, expiring, position, signOuts: { ...signOuts, count: signOuts.count + 1, names: [] } };
  const names = signOuts.names.slice(1 - recentNamesMax);
  names.push(name);
  return { entries, expiring, position, signOuts: { origin: signOuts.origin, count: signOuts.count + 1, names } };
}

/** The subjects and sessions that were revoked between two states, or null if that is not known. */
export function signOutsBetween(earlier: RecentSignOuts, later: RecentSignOuts): ReadonlySet<string | null> | null {
  const from = later.names.length - (later.count - earlier.count);
  return earlier.origin === later.origin && from >= 0 ? new Set(later.names.slice(from)) : null;
}

/** Whether the tenant has the table of sign-outs, which stays when its rows have expired. */
export const hasSignOuts = ({ tables }: KernelState, tenantId: number): boolean =>
  tables.get(namedKey(tenantId, signOutsTable)) !== undefined;

/**
 * For each token, the state's `signOuts` when the token was last found valid. While that object is unchanged, nothing
 * has been signed out, so a request can skip the lookup.
 */
const validAt = new WeakMap<SignIn, RecentSignOuts>();

/** Whether the token's tenant has revoked it. May throw `SegmentUnavailable`. */
export function isSignedOut(state: Pick<KernelState, 'tables' | 'revocations'>, signIn: SignIn | undefined): boolean {
  const { signOuts } = state.revocations;
  if (signIn?.tenantId == null || validAt.get(signIn) === signOuts) return false;
  const { tenantId, subject, session, issuedAtMs } = signIn;
  const rows = state.tables.get(namedKey(tenantId, signOutsTable))?.rows;
  // Signing out a session revokes its tokens whenever they were issued, because a renewal can race with the sign-out.
  if (session !== null && rows?.get(signOutKey('session', session)) !== undefined) return true;
  const covers = (key: string): boolean => {
    const row = rows?.get(key);
    return row !== undefined && issuedAtMs * 1000 <= (row.cells as SignOutCells)[2];
  };
  if ((subject !== null && covers(signOutKey('subject', subject))) || covers(everyTokenKey)) return true;
  validAt.set(signIn, signOuts);
  return false;
}
