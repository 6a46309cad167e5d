import { type Caller, encodeUtf8, sha256Hasher } from '@kimberlite/base';
import { shareLength } from '@kimberlite/kernel';

/**
 * A tenant remembers a limited number of idempotency keys, which its callers share. This returns what counts as one
 * caller: a subject, all visitors, or all tokens of a role that have no subject. The calls of actions and routes count
 * apart, so that a flood of direct calls cannot make an action or a webhook take effect twice.
 */
function holderOf({ issuer, subject, role, isVisitor, internalRole, lacksSubject }: Caller): readonly unknown[] | null {
  if (isVisitor === true) return ['visitor'];
  if (internalRole === 'visitor' || internalRole === 'timer') return ['run', internalRole];
  if (internalRole !== undefined) return ['run', issuer, lacksSubject === true ? { role: internalRole } : subject];
  return subject === null && role === 'admin' ? null : ['token', issuer, subject ?? { role }];
}

const shares = new WeakMap<Caller, string | null>();

/**
 * The id under which a caller's idempotency keys are counted, so that each caller gets a share of those that the tenant
 * remembers. Null without a token, and for an admin without a subject.
 */
export function shareOf(caller: Caller | undefined): string | null {
  if (caller === undefined) return null;
  const known = shares.get(caller);
  if (known !== undefined) return known;
  const holder = holderOf(caller);
  const share = holder && sha256Hasher(encodeUtf8(JSON.stringify(holder))).slice(0, shareLength);
  shares.set(caller, share);
  return share;
}
