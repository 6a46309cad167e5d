import { err, ok, type Result, tokenLengthMax } from '@kimberlite/base';

/** Returns the trimmed token, or what the value is instead. The value is never quoted, because it may be a secret. */
export function parseToken(value: unknown): Result<string, string> {
  if (typeof value !== 'string') return err(`${value === null ? 'null' : `of type ${typeof value}`}, not a string`);
  const token = value.trim();
  if (token === '') return err('empty');
  if (token.length > tokenLengthMax) return err(`${token.length} characters long, but the limit is ${tokenLengthMax}`);
  return /^[\w.~+/=-]+$/.test(token) ? ok(token) : err('not a bare JWT (remove any quotes, spaces or "Bearer" prefix)');
}

/** Hides anything that looks like a JWT. */
export const redactTokens = (text: string): string => text.replace(/eyJ[\w-]{8,}[\w.-]*/g, '[token]');

/** Unverified claims. They only decide when to refresh, and whether the session can continue. */
export interface TokenHints {
  /** Equal for tokens that a node treats as one identity. */
  readonly identity: string;
  /** NaN if the token does not say. */
  readonly lifetimeMs: number;
  readonly expiresAtMs: number;
}

export function readHints(token: string): TokenHints {
  try {
    const payload = (token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/');
    const { iss, sub, iat, exp, kimberlite: grant } = JSON.parse(atob(payload));
    const identity = JSON.stringify([iss, String(grant.tenantId), sub ?? [grant.role, grant.tables?.toSorted()]]);
    return { identity, lifetimeMs: (exp - iat) * 1000, expiresAtMs: exp * 1000 };
  } catch {
    return { identity: '', lifetimeMs: Number.NaN, expiresAtMs: Number.NaN };
  }
}
