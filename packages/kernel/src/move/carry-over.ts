import { type CarryOver, type KernelError, revocationsMax } from '@kimberlite/language';
import { keepIssuedIds } from '../commands/tenants/issued-ids.ts';
import { putSignOut } from '../commands/tenants/sign-out.ts';
import type { Draft } from '../draft/draft.ts';
import { tooManyRevocations } from '../rejections/reject-quota.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { mergeRevocation, storeRevocation } from './copy-revocations.ts';

function carryOver(draft: Draft, { tenantId, lastIds, signOuts, revocations }: CarryOver): KernelError | undefined {
  if (tenantId !== 0 && draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const sizeMax = Math.max(revocationsMax, draft.revocations.entries.size);
  for (const cells of revocations) {
    if (tenantId === 0) mergeRevocation(draft, cells);
    // `storeRevocation` skips an entry that belongs to another tenant.
    else storeRevocation(draft, tenantId, [0, ...cells]);
  }
  let problem = draft.revocations.entries.size > sizeMax ? tooManyRevocations(revocationsMax) : undefined;
  for (const each of lastIds) problem ??= keepIssuedIds(draft, tenantId, each);
  for (const [kind, name, at, expiresAt] of signOuts)
    problem ??= putSignOut(draft, { tenantId, cells: [kind, name, at], expiresAt: expiresAt ?? Infinity });
  return problem;
}

export const applyCarryOver = (draft: Draft, command: CarryOver): KernelError | undefined =>
  draft.atomically(carryOver, command);
