import { type ChangeLog, changesOf } from '../history/change-log.ts';
import { lineageOf } from './lineage.ts';
import { foundingPosition } from './position-gaps.ts';
import { findTenant, type KernelState } from './state.ts';

/**
 * If `position` may have been issued by another cluster, after a backup that the tenant was restored from or after it
 * moved away, returns the position at which its history resumes. Otherwise returns null. `log` is the tenant's change
 * log.
 */
export function resumeAfterLost(
  state: Pick<KernelState, 'position' | 'restored' | 'tenants'>,
  tenantId: number,
  log: ChangeLog | undefined,
  position: number,
): number | null {
  const { gaps } = lineageOf(state, findTenant(state, tenantId));
  for (const [last, next] of gaps) if (position > last && position < next) return next;
  // Restores under protocol version 1 recorded no gap, so use the change log instead. A position of an earlier cluster
  // is known to be in the backup only if the log has a change from that cluster at or after it.
  const founded = foundingPosition(gaps[0]?.[0] ?? state.position);
  const range = foundingPosition(position);
  if (position >= founded || position === range) return null;
  const [change] = log === undefined ? [] : changesOf(log, position - 1);
  return change !== undefined && foundingPosition(change.position) === range ? null : founded;
}
