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
  /**
   * Names of topics. If it is absent, `tables` names them too. It counts only while `tables` is a list, which is empty
   * for a token that lists only topics.
   */
  readonly topics?: readonly string[] | undefined;
  /** Allows `kimberlite deploy`, which runs code on the nodes. No role includes it. */
  readonly deploy?: true | undefined;
  /**
   * Lets the `read` role call mutations and actions too. Only a `read+call` entry of `authRoles` gives it.
   * @internal
   */
  readonly alsoCalls?: true | undefined;
}

/**
 * The details of a token that function handlers see. They stay the same when a node, an action or a route changes the
 * rights of the `Caller` that holds them.
 */
export interface SignIn {
  /**
   * The token's payload without the `kimberlite` claim, as JSON text. Empty if it was too long to pass on between
   * nodes.
   */
  readonly claims: string;
  /**
   * The tenant that may revoke the token. It is null for a token that is valid for all tenants, because a tenant that
   * could revoke such a token could lock out the operators.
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
   * Set if the token came with a single call instead of a connection. Revoking a token closes its connections, but this
   * token has none, so the call itself checks for a revocation when it runs.
   */
  readonly isPerCall?: true;
  /**
   * Set on calls that an action or an HTTP route makes. It holds the role of the caller who started that action or
   * route, which is the role that handlers see. Such a call may reach every function.
   */
  readonly internalRole?: Role | 'timer' | 'visitor';
  /**
   * On a call that an action or an HTTP route makes, the tables to which the original caller's token is limited, if
   * any.
   *
   * @internal
   */
  readonly internalTables?: readonly string[];
  /**
   * Set on a call that an action or an HTTP route makes, if the original caller has no subject. `subject` then holds
   * the id that handlers see, such as `anonymous`.
   *
   * @internal
   */
  readonly lacksSubject?: true;
  /**
   * The key under which fair scheduling counts this caller's time, where many callers have one `subject`. For example,
   * a visitor of an HTTP route is counted by its address.
   *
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
