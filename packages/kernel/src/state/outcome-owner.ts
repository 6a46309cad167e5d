// Who may get the outcome that is remembered under an idempotency key. A sender that repeats the whole command has
// passed the same access checks as the first, so it may. A retry that is matched only by a fingerprint, which the
// sender supplies, proves no rights. So from protocol version 4, such an outcome records its first sender as its owner.

/**
 * A digest of a token's issuer and subject, or null without a subject; and the tables that it lists, or null for all.
 */
export type TokenOwner = readonly [subject: string | null, tables: readonly string[] | null];

/**
 * The owner is `call` for the outcome of a mutation. That needs no token details, because the primary has authorized
 * the caller and made its subject part of the idempotency key.
 */
export type OutcomeOwner = TokenOwner | 'call';

export function isTokenOwner(value: unknown): value is TokenOwner {
  if (!Array.isArray(value) || value.length !== 2) return false;
  const [subject, tables]: readonly unknown[] = value;
  if (subject !== null && typeof subject !== 'string') return false;
  return tables === null || (Array.isArray(tables) && tables.every((name) => typeof name === 'string'));
}

export const isOutcomeOwner = (value: unknown): value is OutcomeOwner => value === 'call' || isTokenOwner(value);

function covers([, own]: TokenOwner, [, others]: TokenOwner): boolean {
  if (own === null || others === null) return own === null;
  const listed = new Set(own);
  return others.every((name) => listed.has(name));
}

/**
 * Whether `sender` may get the remembered outcome of `owner`. The sender must have access to all the owner's tables,
 * because the outcome may hold their data. If the subjects differ, the owner must also have access to all the sender's
 * tables; otherwise it could use a key first and so suppress writes that it may not make itself. An outcome from before
 * protocol version 4 has no owner, and any sender may get it.
 */
export function mayReplay(sender: OutcomeOwner, owner: OutcomeOwner | undefined): boolean {
  if (owner === undefined) return true;
  if (sender === 'call' || owner === 'call') return sender === owner;
  const isSameSubject = sender[0] !== null && sender[0] === owner[0];
  return covers(sender, owner) && (isSameSubject || covers(owner, sender));
}

/** The hex digits that name a caller's share of an idempotency window. */
export const shareLength = 12;
const sharePattern = new RegExp(`^[0-9a-f]{${shareLength}}$`);

export const isShare = (value: unknown): value is string => typeof value === 'string' && sharePattern.test(value);
