import { assert } from '@kimberlite/base';
import { firstPositionMax } from '@kimberlite/language/validation';
import { changeTenant } from '../../draft/change-tenant.ts';
import type { Draft } from '../../draft/draft.ts';
import { boundedGaps } from '../../state/position-gaps.ts';

// A tenant that is moved or imported has row versions and fencing tokens from another cluster's positions, and later
// ones must be higher. So the command that brings the tenant skips ahead, and takes the log's time in microseconds as
// its position. The first command after a restore does the same.

/** The position that the current command takes if it skips: the log's time, and in any case more than `above`. */
export const positionAfterSkip = ({ position, timestamp }: Draft, above = 0): number =>
  Math.max(position, above + 1, Math.min(timestamp, firstPositionMax));

/**
 * Raises the current command's position to `positionAfterSkip`. Call it only once the command cannot be rejected, or
 * under a savepoint.
 */
export function skipPositions(draft: Draft, above = 0): void {
  // Record an empty gap where consecutive positions end. A state with a high position and no gap would be taken for a
  // restore of protocol version 1.
  draft.restored ??= { cluster: null, isPending: false, gaps: [[draft.position - 1, draft.position]] };
  draft.position = positionAfterSkip(draft, above);
}

/** Skips positions only if the current one does not exceed `above`, which must be at most `firstPositionMax`. */
export function raisePosition(draft: Draft, above: number): void {
  if (draft.position <= above) skipPositions(draft, above);
}

/** Continues the history of a tenant that another cluster has released at position `released`. */
export function markArrival(draft: Draft, tenantId: number, released: number): void {
  skipPositions(draft, released);
  const { position: arrived } = draft;
  assert(arrived > released, 'the positions of a moved tenant keep rising');
  const { gaps = [], cursorCluster = null } = draft.tenant(tenantId)?.lineage ?? {};
  // Drop the gaps that end after `released`, so that the list ascends whatever position the command names.
  const earlier = gaps.filter(([, next]) => next <= released);
  changeTenant(draft, tenantId, {
    lineage: { gaps: boundedGaps([...earlier, [released, arrived]]), cursorCluster, arrived },
  });
}
