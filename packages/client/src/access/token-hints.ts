/** Unverified claims. They only decide when to refresh, and whether the session can continue. */
export interface TokenHints {
  /** Equal for tokens that a node treats as one identity. */
  readonly identity: string;
  /** The token's total lifetime, from its `iat` and `exp` claims. NaN if it lacks either. */
  readonly lifetimeMs: number;
  readonly expiresAtMs: number;
}

/** A token's unverified claims. Throws if it is not a JWT. */
function claimsOf(token: string) {
  const payload = atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'));
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(payload, (byte) => byte.charCodeAt(0))));
}

/** The token's unverified `sub` claim, or null. */
export function subjectOf(token = ''): string | null {
  try {
    const { sub } = claimsOf(token);
    return typeof sub === 'string' ? sub : null;
  } catch {
    return null;
  }
}

export function readHints(token: string): TokenHints {
  try {
    const { iss, sub, iat, exp, kimberlite } = claimsOf(token);
    // If the token has no `kimberlite` claim, the nodes derive its grant from other claims. Its identity here is then
    // only its issuer and subject.
    const grant = (typeof kimberlite === 'string' ? JSON.parse(kimberlite) : kimberlite) ?? {};
    const rights = sub ?? [grant.role, grant.tables?.toSorted(), grant.topics?.toSorted()];
    const identity = JSON.stringify([iss, String(grant.tenantId), rights]);
    return { identity, lifetimeMs: (exp - iat) * 1000, expiresAtMs: exp * 1000 };
  } catch {
    return { identity: '', lifetimeMs: Number.NaN, expiresAtMs: Number.NaN };
  }
}
