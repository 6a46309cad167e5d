// A command that is repeated in full needs the same rights as the first one, so any sender may have its outcome. A
// fingerprint proves no rights. From protocol version 4, an outcome that is remembered under one therefore records its
// owner.

/**
 * A digest of a token's issuer and subject, or null without a subject; and the tables that it lists, or null for all.
 */
export type TokenOwner = readonly [subject: string | null, tables: readonly string[] | null];

/**
 * `call` stands for the run of a mutation. The primary has checked its caller, and derived the key from the subject.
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
 * The sender must cover the owner's tables, or it would read their data. Another subject's tables must also cover the
 * sender's, or that subject could store an outcome in place of writes that it may not make. An outcome from before
 * protocol version 4 has no owner, and its retry must still succeed.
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
