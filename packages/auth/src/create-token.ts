import type { Role } from '@kimberlite/base';
import { SignJWT } from 'jose/jwt/sign';
import { checkedLength, prepareToken } from './prepare-token.ts';

/** Options for {@link createToken}. */
export interface TokenOptions {
  /** The contents of `signing-key.pem`. */
  readonly key: string | Uint8Array;
  /** What the holder may do. `call` allows functions and nothing else. */
  readonly role: Role;
  /** The tenant that the token is limited to. `'all'` with the admin role administers the cluster. */
  readonly tenantId: number | 'all';
  /**
   * The tables, projections and functions that the token is limited to. Locks need `_locks`.
   * @default all of them
   */
  readonly tables?: readonly string[];
  /**
   * The topics that the token is limited to. `tables` then names no topics, and defaults to none.
   * @default the names in `tables`
   */
  readonly topics?: readonly string[];
  /**
   * Allows `kimberlite deploy`, which runs code on the nodes. It needs the admin role for all tenants.
   * @default false
   */
  readonly deploy?: boolean;
  /** The user or service that holds the token. It appears in logs, and can be revoked as a whole. */
  readonly subject?: string;
  /**
   * The `sid` claim, by which a mutation can revoke the token. It needs one tenant, and a `ttlMs` of at most 30 days.
   */
  readonly session?: string;
  /** Further JSON claims, which handlers see in `caller.claims`. The holder can read them too. */
  readonly claims?: Readonly<Record<string, unknown>>;
  /**
   * Milliseconds until the token expires, rounded up to a whole second of the clock.
   * @default one hour
   */
  readonly ttlMs?: number;
  /** Binds the token to one cluster: its id, or its `authAudience`. */
  readonly audience?: string;
}

/**
 * Signs an access token. It needs no connection to the cluster.
 * @throws TypeError if an option is invalid or unknown.
 * @example
 * const token = await createToken({ key, role: 'write', tenantId: 7, subject: user.id, ttlMs: 300_000 });
 */
export async function createToken(options: TokenOptions): Promise<string> {
  const { key, alg, payload } = prepareToken(options);
  return checkedLength(await new SignJWT(payload).setProtectedHeader({ alg, typ: 'JWT' }).sign(key));
}
