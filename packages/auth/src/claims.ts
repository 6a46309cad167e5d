import { type Caller, err, ok, type Result, roles } from '@kimberlite/base';
import { decodeJwt } from 'jose/jwt/decode';
import { z } from 'zod';

const tenantRule = 'must be a tenant id from 1, or "all"';
const tenantId = z.int(tenantRule).min(1, tenantRule);
/** Some identity providers can only issue text claims. */
const tenantIdAsText = z.string().regex(/^\d+$/, tenantRule).transform(Number).pipe(tenantId);

/** Strict, and without a default tenant: a misspelled or missing restriction must not widen a token. */
const grant = z.strictObject({
  role: z.enum(roles, 'must be read, write or admin'),
  tenantId: z.union([tenantId, tenantIdAsText, z.literal('all')], tenantRule),
  tables: z.array(z.string().min(1)).min(1, 'must name a table; leave it out to allow all tables').optional(),
});

/** A revocation stores the subject or token id, and log lines repeat them. */
const nameBytesMax = 256;
const name = z
  .string()
  .refine(
    (text) => text !== '' && Buffer.byteLength(text) <= nameBytesMax && !/\p{Surrogate}/u.test(text),
    `must be 1 to ${nameBytesMax} bytes of text`,
  );
/** The end of the range of `Date`. */
const secondsMax = 8.64e12;
const seconds = z.number('must be a time in seconds since 1970').min(0).max(secondsMax);

const claims = z.object({
  kimberlite: grant,
  iss: z.string().optional(),
  sub: name.optional(),
  jti: name.optional(),
  iat: seconds,
  exp: seconds,
});

/** Returns the caller that a JWT payload describes, or what is wrong with it. */
export function parseClaims(payload: unknown): Result<Caller, string> {
  const parsed = claims.safeParse(payload);
  if (!parsed.success) {
    const [issue] = parsed.error.issues;
    return err(`invalid claim ${issue?.path.join('.')}: ${issue?.message.slice(0, 200)}`);
  }
  const { kimberlite, iss = null, sub = null, jti = null, iat, exp } = parsed.data;
  const times = { issuedAtMs: Math.round(iat * 1000), expiresAtMs: Math.round(exp * 1000) };
  return ok({ ...kimberlite, tables: kimberlite.tables ?? null, issuer: iss, subject: sub, tokenId: jti, ...times });
}

/** Reads what a token claims, without checking its signature or expiry. Returns null if it is not a Kimberlite token. */
export function readUnverifiedToken(token: string): Caller | null {
  try {
    const caller = parseClaims(decodeJwt(token));
    return caller.ok ? caller.value : null;
  } catch {
    return null;
  }
}
