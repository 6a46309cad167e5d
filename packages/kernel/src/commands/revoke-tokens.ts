import { assert } from '@kimberlite/base';
import type { RevokeTokens } from '../command.ts';
import type { KernelError } from '../error.ts';
import { revocationsKept, revocationsMax, revocationsPrunedPerCommand } from '../limits.ts';
import { tooManyRevocations } from '../rejections/reject-quota.ts';
import type { Draft } from '../state/draft.ts';
import { firstPrunable, putRevocation, removeRevocation, revocationKey } from '../state/revocations.ts';

/**
 * Nodes check a token's expiry by the wall clock, and log time can be ahead of it. Pruning at `expiresAt` could therefore
 * make a revoked token valid again, so entries are pruned late, and only from a long list.
 */
export function pruneRevocations(draft: Draft): void {
  for (let i = 0; i < revocationsPrunedPerCommand && draft.revocations.entries.size > revocationsKept; i++) {
    const key = firstPrunable(draft.revocations, draft.timestamp);
    if (key === undefined) return;
    removeRevocation(draft, key);
  }
}

export function applyRevokeTokens(draft: Draft, command: RevokeTokens): KernelError | undefined {
  const kind = command.tokenId === undefined ? 'subject' : 'tokenId';
  const { [kind]: value, expiresAt = null } = command;
  assert(value !== undefined, 'a validated revocation names a token or a subject');
  const earlier = draft.revocations.entries.get(revocationKey(kind, value));
  // Pruning frees a place, so the command is never rejected after it has changed the state.
  pruneRevocations(draft);
  if (earlier === undefined && draft.revocations.entries.size >= revocationsMax) {
    return tooManyRevocations(revocationsMax);
  }
  const earlierExpiry = earlier === undefined ? 0 : earlier.cells[3];
  const expiry = expiresAt === null || earlierExpiry === null ? null : Math.max(expiresAt, earlierExpiry);
  putRevocation(draft, draft.position, [kind, value, draft.timestamp, expiry]);
  return undefined;
}
