import { assert } from '@kimberlite/base';
import type { KernelError, RevokeTokens } from '@kimberlite/language';
import { revocationsKept, revocationsMax, revocationsPrunedPerCommand } from '@kimberlite/language';
import type { Draft } from '../../draft/draft.ts';
import { tooManyRevocations } from '../../rejections/reject-quota.ts';
import { movedProblem } from '../../state/gates.ts';
import {
  firstPrunable,
  hashOfSubject,
  putRevocation,
  removeRevocation,
  type Revocation,
  revocationKey,
  scopedSubject,
} from '../../state/revocations.ts';

/**
 * Removes a few expired revocations, but only after a grace period and while there are more than `revocationsKept`.
 * Nodes check a token's expiry by the wall clock, and log time can be ahead of it, so pruning right at `expiresAt`
 * could make a revoked token valid again.
 */
export function pruneRevocations(draft: Draft): void {
  for (let i = 0; i < revocationsPrunedPerCommand && draft.revocations.entries.size > revocationsKept; i++) {
    const key = firstPrunable(draft.revocations, draft.timestamp);
    if (key === undefined) return;
    removeRevocation(draft, key);
  }
}

function entryName({ tokenId, subject, forTenant }: RevokeTokens): readonly [Revocation['cells'][0], string] {
  if (tokenId !== undefined) return ['tokenId', tokenId];
  assert(subject !== undefined, 'a validated revocation names a token or a subject');
  return forTenant === undefined
    ? ['subject', subject]
    : ['subjectHash', scopedSubject(hashOfSubject(subject), forTenant)];
}

export function applyRevokeTokens(draft: Draft, command: RevokeTokens): KernelError | undefined {
  const { forTenant, expiresAt = null } = command;
  // Refuse for a moved tenant, because a revocation stored here would not reach the cluster that serves it.
  const moved = forTenant === undefined ? undefined : movedProblem(draft, forTenant);
  if (moved !== undefined) return moved;
  const [kind, value] = entryName(command);
  const earlier = draft.revocations.entries.get(revocationKey(kind, value));
  // A rejected command must change nothing, yet pruning first is safe: if it removes an entry, the size check below
  // passes.
  pruneRevocations(draft);
  if (earlier === undefined && draft.revocations.entries.size >= revocationsMax) {
    return tooManyRevocations(revocationsMax);
  }
  const earlierExpiry = earlier === undefined ? 0 : earlier.cells[3];
  const expiry = expiresAt === null || earlierExpiry === null ? null : Math.max(expiresAt, earlierExpiry);
  putRevocation(draft, draft.position, [kind, value, draft.timestamp, expiry]);
  return undefined;
}
