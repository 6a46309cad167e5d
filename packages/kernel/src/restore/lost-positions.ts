import { isInForce, protocolVersion } from '@kimberlite/base';
import { type ChangeLog, changesOf } from '../changes/change-log.ts';
import { foundingPosition } from '../version-1/restore.ts';
import type { KernelState } from '../state/state.ts';

/**
 * If `position` may have been issued by another cluster after a backup that this state was restored from, returns the
 * position at which this history resumes. Otherwise returns null. `log` is the change log of the tenant that asks.
 */
export function resumeAfterLost(
  state: Pick<KernelState, 'position' | 'restored'>,
  log: ChangeLog | undefined,
  position: number,
): number | null {
  const gaps = state.restored?.gaps ?? [];
  for (const [last, next] of gaps) if (position > last && position < next) return next;
  // A restore of protocol version 1 recorded no gap. Only a change at or after the position, made by the same cluster,
  // proves that the backup included it.
  const founded = foundingPosition(gaps[0]?.[0] ?? state.position);
  const range = foundingPosition(position);
  if (position >= founded || position === range) return null;
  const [change] = log === undefined ? [] : changesOf(log, position - 1);
  return change !== undefined && foundingPosition(change.position) === range ? null : founded;
}

/** A Query in a log of protocol version 1 was answered at a lost position, and a replay must give the same reply. */
export const refusesLostPositions = (version: number = protocolVersion): boolean =>
  isInForce('fresh-positions', version);
