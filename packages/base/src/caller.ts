/** In ascending order. Each role may do everything that the earlier ones may, except that `read` cannot call mutations. */
export const roles = ['call', 'read', 'write', 'admin'] as const;
export type Role = (typeof roles)[number];

/** What a token allows. */
export interface Grant {
  readonly role: Role;
  readonly tenantId: number | 'all';
  /** Names of tables and projections; null allows all of them. */
  readonly tables: readonly string[] | null;
}

/** The holder of a token, as its claims describe it. */
export interface Caller extends Grant {
  readonly issuer: string | null;
  readonly subject: string | null;
  readonly tokenId: string | null;
  /** Milliseconds since 1970. */
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
}

/** Characters of a token. With the other headers of an admin request, it must fit in 16 KiB. */
export const tokenLengthMax = 12_288;

/** Names a caller in a log line. The token itself is never logged. */
export function callerFields({ issuer, subject, tokenId, role, tenantId }: Caller): Readonly<Record<string, unknown>> {
  return { caller: { issuer, subject, tokenId, role, tenantId } };
}
