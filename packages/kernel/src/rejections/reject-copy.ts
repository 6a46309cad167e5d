import type { KernelError } from '@kimberlite/language';
import { stateTransitionFailed } from '@kimberlite/language/rejections';
import { moveConflict } from './reject-move.ts';

// Rejections that come from reading and storing the parts of a tenant's copy.

export const foreignCursor = (tenantId: number): KernelError =>
  moveConflict(tenantId, 'cursor', 'the cursor does not belong to this move');

export const misplacedPart = (tenantId: number): KernelError =>
  moveConflict(tenantId, 'cursor', 'the part does not continue the copy');

export const invalidPart = (tenantId: number): KernelError =>
  moveConflict(tenantId, 'part', 'the part is malformed or does not fit the copy');

export const incompleteCopy = (tenantId: number): KernelError =>
  moveConflict(tenantId, 'digest', "the copy's tables do not fit together");

/** The replica cannot serve this part of a move. Only a read returns this error, so it is never stored. */
export const partUnavailable = (tenantId: number): KernelError => ({
  ...stateTransitionFailed(
    `this replica is behind the copy of tenant ${tenantId}, or its move has ended; ask the primary`,
  ),
  retryable: true,
});
