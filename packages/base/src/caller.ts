import { type ClientId, clientId } from './ids.ts';

/**
 * In ascending order. Each role may do everything that the earlier ones may, except that `read` cannot call mutations.
 */
export const roles = ['call', 'read', 'write', 'admin'] as const;
export type Role = (typeof roles)[number];

/** What a token allows. */
export interface Grant {
  readonly role: Role;
  readonly tenantId: number | 'all';
  /** Names of tables and projections; null allows all of them. */
  readonly tables: readonly string[] | null;
  /** Allows `kimberlite deploy`, which runs code on the nodes. No role includes it. */
  readonly deploy?: true | undefined;
  /**
   * Lets the `read` role call mutations and actions too. Only a `read+call` entry of `authRoles` gives it.
   * @internal
   */
  readonly alsoCalls?: true | undefined;
}

/** A token as handlers know it. It stays the same when a node or a run changes the rights of its `Caller`. */
export interface SignIn {
  /** The payload without the `kimberlite` claim, as JSON text. Empty if it was too long for a relay. */
  readonly claims: string;
  /**
   * The tenant that may revoke the token. No tenant may revoke one for all tenants, or it could lock out the operators.
   */
  readonly tenantId: number | null;
  readonly subject: string | null;
  /** The `sid` claim. */
  readonly session: string | null;
  readonly issuedAtMs: number;
}

/** The longest life of a token with a session, and so how long a session's revocation is needed: 30 days. */
export const sessionTokenMsMax = 2_592_000_000;

/** The holder of a token, as its claims describe it. */
export interface Caller extends Grant {
  readonly issuer: string | null;
  readonly subject: string | null;
  readonly tokenId: string | null;
  /** Milliseconds since 1970. */
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
  /** Set for a caller without a token, who may only call public functions. Its subject is then its address. */
  readonly isVisitor?: true;
  /**
   * Set for the verified token of a single call. No connection ends with its revocation, so the call checks that when
   * it runs.
   */
  readonly isPerCall?: true;
  /**
   * Set if an action or a route calls: the role of its own caller, which handlers see. Such a call may reach every
   * function.
   */
  readonly internalRole?: Role | 'timer' | 'visitor';
  /**
   * Set if an action or a route calls, and the token of its own caller lists tables: that list.
   * @internal
   */
  readonly internalTables?: readonly string[];
  /**
   * Set if an action or a route calls, and its own caller has no subject. `subject` is then the id that handlers see.
   * @internal
   */
  readonly lacksSubject?: true;
  /**
   * Whose time a call uses if `subject` does not tell its callers apart, such as the address of a route's visitor.
   * @internal
   */
  readonly account?: string;
  /** @internal */
  readonly signIn?: SignIn;
}

/**
 * The token fields of a caller that has no token, because a node vouches for it. The expiry is
 * `Number.MAX_SAFE_INTEGER` as a literal, so that a bundler can drop this constant where it is unused.
 */
export const withoutToken = { tokenId: null, issuedAtMs: 0, expiresAtMs: 9_007_199_254_740_991 } as const;

/**
 * The caller for a visitor at this address. Its special issuer keeps its limits apart from those of a token whose
 * subject is the same text.
 */
export const visitorAt = (address: string): Caller => ({
  role: 'call',
  tenantId: 'all',
  tables: null,
  issuer: '(visitor)',
  subject: address,
  isVisitor: true,
  ...withoutToken,
});

/** Characters of a token. With the other headers of an admin request, it must fit in 16 KiB. */
export const tokenLengthMax = 12_288;

/** Names a caller in a log line. The token itself is never logged. */
export function callerFields({ issuer, subject, tokenId, role, tenantId }: Caller): Readonly<Record<string, unknown>> {
  return { caller: { issuer, subject, tokenId, role, tenantId } };
}

/**
 * The suffix of visitors' client ids, by which every replica recognises their sessions. A random id ends in it with
 * probability 2^-48.
 */
const visitorSuffix = '76697369746f';

export const asVisitorClient = (id: ClientId): ClientId => clientId(id.slice(0, -visitorSuffix.length) + visitorSuffix);
export const isVisitorClient = (id: ClientId): boolean => id.endsWith(visitorSuffix);
