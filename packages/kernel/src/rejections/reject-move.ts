import type { MoveConflictReason } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';
import { stateTransitionFailed } from '@kimberlite/language/rejections';

// Rejections that come from moving or freezing a tenant. They need protocol version 4.

export const tenantMoved = defineRejection(
  'tenantMoved',
  (tenantId: number, cluster: string, endpoints: readonly string[]) => ({
    code: 'TenantMoved',
    message: `tenant ${tenantId} is served by another cluster; connect to ${endpoints.join(',')}`,
    retryable: false,
    tenantId,
    cluster,
    endpoints,
  }),
);

export const tenantFrozen = defineRejection('tenantFrozen', (tenantId: number) => ({
  code: 'TenantFrozen',
  message: `tenant ${tenantId} is frozen and takes no writes; an operator can run \`kimberlite tenant unfreeze ${tenantId}\``,
  retryable: false,
  tenantId,
}));

const fixes: Readonly<Record<MoveConflictReason, string>> = {
  phase: 'resume or abort the move with `kimberlite tenant move`',
  cursor: 'continue from the cursor in $moves',
  part: 'read the part again',
  digest: 'copy the latest changes first',
  clock: "try again, and check both clusters' clocks",
};

/** `problem` is stored with the reply, so its wording is part of the protocol. */
export const moveConflict = defineRejection(
  'moveConflict',
  (tenantId: number, reason: MoveConflictReason, problem: string) => ({
    code: 'MoveConflict',
    message: `tenant ${tenantId}: ${problem}; ${fixes[reason]}`,
    retryable: reason === 'clock',
    tenantId,
    reason,
  }),
);

export const tooManyMoves = defineRejection('tooManyMoves', (limit: number) =>
  stateTransitionFailed(
    `the cluster records ${limit} moves, which is the limit; run \`kimberlite tenant forget\` first`,
  ),
);
