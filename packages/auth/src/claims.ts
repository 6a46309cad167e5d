import { type Caller, err, type Grant, ok, type Result, roles } from '@kimberlite/base';
import { decodeJwt } from 'jose/jwt/decode';
import { z } from 'zod';
import { inert, quote } from './quote.ts';

export const standardGrantClaim = 'kimberlite';

const tenantRule = 'must be a tenant id from 1, or "all"';
const tenantId = z.int(tenantRule).min(1, tenantRule);
/** Some identity providers can only issue text claims. */
const tenantIdAsText = z.string().regex(/^\d+$/, tenantRule).transform(Number).pipe(tenantId);

/**
 * The schema of the claim that states a token's rights. It refuses unknown keys and has no default tenant, so that a
 * misspelled or missing restriction cannot widen a token. For the same reason, a node of an earlier release refuses a
 * token with a key that was added later, such as `topics`.
 */
const grant = z.strictObject(
  {
    role: z.enum(roles, 'must be call, read, write or admin'),
    tenantId: z.union([tenantId, tenantIdAsText, z.literal('all')], tenantRule),
    tables: z.array(z.string().min(1)).min(1, 'must name a table; leave it out to allow all tables').optional(),
    topics: z.array(z.string().min(1)).optional(),
    deploy: z.literal(true, 'must be true, or left out').optional(),
  },
  {
    error: ({ code }) =>
      code === 'invalid_type' ? 'must be an object with role and tenantId, or its JSON text' : undefined,
  },
);

/** The longest subject or token id. They are limited because revocations store them and log lines repeat them. */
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

const registeredClaims = z.object({
  iss: z.string().optional(),
  sub: name.optional(),
  jti: name.optional(),
  iat: seconds,
  exp: seconds,
});

/** Who holds a token, and for how long. */
export type Holder = Omit<Caller, keyof Grant>;

const childOf = (parent: unknown, key: PropertyKey): unknown =>
  typeof parent === 'object' && parent !== null && Object.hasOwn(parent, key) ? Reflect.get(parent, key) : undefined;

/** Finds a claim by its name, or by a path with dots. The longest name wins, because a name can be a URL with dots. */
export function findClaim(parent: unknown, path: string): unknown {
  for (let end = path.length; end > 0; end = path.lastIndexOf('.', end - 1)) {
    const child = childOf(parent, path.slice(0, end));
    if (child !== undefined) return end === path.length ? child : findClaim(child, path.slice(end + 1));
  }
  return undefined;
}

function describeIssue({ issues: [issue] }: z.ZodError, input: unknown, prefix: readonly string[]): string {
  const { path = [], message = '' } = issue ?? {};
  const actual = quote(path.reduce(childOf, input));
  return `invalid claim ${[...prefix, ...path].join('.')}: ${inert(message)}; it is ${actual}`;
}

function fromJsonText(value: unknown): unknown {
  try {
    return typeof value === 'string' ? JSON.parse(value) : value;
  } catch {
    return value;
  }
}

/** Parses the value of the claim `claimName`: an object, or its JSON text. */
export function parseGrant(claimName: string, value: unknown): Result<Grant, string> {
  const input = fromJsonText(value);
  const parsed = grant.safeParse(input);
  if (!parsed.success) return err(describeIssue(parsed.error, input, [claimName]));
  const { deploy, role, tenantId: tenant, topics } = parsed.data;
  if (topics?.length === 0 && parsed.data.tables === undefined)
    return err(`invalid claim ${claimName}.topics: it is empty, so the token reaches nothing; list topics or tables`);
  // A token that lists only topics reaches no table. With all tables it could also watch the whole tenant.
  const tables = parsed.data.tables ?? (topics === undefined ? null : []);
  // Allow `deploy` only on an unlimited admin token. Deployed code reaches all data, so a limit would only mislead.
  if (deploy && (role !== 'admin' || tenant !== 'all' || tables !== null))
    return err(`invalid claim ${claimName}.deploy: it needs the admin role for all tenants and tables`);
  return ok({ ...parsed.data, tables });
}

export function parseHolder(payload: unknown): Result<Holder, string> {
  const parsed = registeredClaims.safeParse(payload);
  if (!parsed.success) return err(describeIssue(parsed.error, payload, []));
  const { iss = null, sub = null, jti = null, iat, exp } = parsed.data;
  const times = { issuedAtMs: Math.round(iat * 1000), expiresAtMs: Math.round(exp * 1000) };
  return ok({ issuer: iss, subject: sub, tokenId: jti, ...times });
}

/** Returns the caller that a JWT payload describes, or what is wrong with it. */
export function parseClaims(
  payload: unknown,
  granted = parseGrant(standardGrantClaim, childOf(payload, standardGrantClaim)),
): Result<Caller, string> {
  if (!granted.ok) return granted;
  const holder = parseHolder(payload);
  return holder.ok ? ok({ ...granted.value, ...holder.value }) : holder;
}

export const isSessionName = (value: unknown): value is string => name.safeParse(value).success;

/** Adds `signIn` to the caller: the token's claims, tenant and subject, as the application's handlers see them. */
export function withSignIn(caller: Caller, payload: unknown): Caller {
  const session = childOf(payload, 'sid');
  const signIn = {
    claims: JSON.stringify({ ...(payload as object), [standardGrantClaim]: undefined }),
    tenantId: caller.tenantId === 'all' ? null : caller.tenantId,
    subject: caller.subject,
    session: isSessionName(session) ? session : null,
    issuedAtMs: caller.issuedAtMs,
  };
  return { signIn, ...caller };
}

/** `withSignIn` for a token whose signature needs no check. */
export const withUnverifiedSignIn = (caller: Caller, token: string): Caller =>
  readUnverified(token, (payload) => ok(withSignIn(caller, payload))) ?? caller;

function readUnverified<T>(token: string, parse: (payload: unknown) => Result<T, string>): T | null {
  try {
    const parsed = parse(decodeJwt(token));
    return parsed.ok ? parsed.value : null;
  } catch {
    return null;
  }
}

/**
 * Reads what a token claims, without checking its signature or expiry. Returns null if it is not a Kimberlite token.
 */
export function readUnverifiedToken(token: string): Caller | null {
  return readUnverified(token, parseClaims);
}

/** Like `readUnverifiedToken`, but also for a provider's token whose grant only the nodes can map. */
export const readUnverifiedHolder = (token: string): Holder | null => readUnverified(token, parseHolder);

/** The holder of any JWT that has a subject. Only the subject and the issuer are read. */
export function readUnverifiedSubject(token: string): Holder | null {
  const holder = readUnverified(token, (payload) =>
    parseHolder({ iss: childOf(payload, 'iss'), sub: childOf(payload, 'sub'), iat: 0, exp: secondsMax }),
  );
  return holder?.subject == null ? null : holder;
}
