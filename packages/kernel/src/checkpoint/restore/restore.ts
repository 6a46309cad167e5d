import { assert } from '@kimberlite/base';
import { firstPositionMax } from '@kimberlite/language/validation';
import { refounded } from '../../legacy/version-1-restore.ts';
import { boundedGaps, type Gap, positionsOfOneCluster } from '../../state/position-gaps.ts';
import type { KernelState } from '../../state/state.ts';

// Restoring, since protocol version 2. A backup does not know which positions were issued after it, by its own cluster
// or by earlier restores. The new cluster therefore continues at the wall-clock time in microseconds, which rises
// faster than any cluster issues positions. Nodes restore independently, so the time comes from the new cluster's first
// command.

/**
 * If a restore cannot use the clock as its position, it adds one position per this many microseconds of the clock. That
 * leaves enough positions for 300 such restores in a chain.
 */
const fallbackUsPerPosition = 100;

/** The state that every node of a restored cluster starts with. */
export const beginRestore = (state: KernelState, cluster: string): KernelState => ({
  ...state,
  restored: { cluster, isPending: true, gaps: state.restored?.gaps ?? [] },
});

function firstPosition(state: KernelState, gaps: readonly Gap[], clockUs: number): number {
  // The highest position that may be in use. If no gap is recorded, the backup's cluster owns a whole fixed range of
  // positions, as in protocol version 1.
  const taken = gaps.length === 0 ? refounded(state).position : state.position;
  if (clockUs > taken && clockUs <= firstPositionMax) return clockUs;
  // The clock cannot serve as the position, so it is wrong, or an earlier restore's clock was. Add a fraction of it
  // anyway, so that two restores of one backup get different positions.
  const above = taken + positionsOfOneCluster;
  return Math.max(above, Math.min(above + Math.floor(clockUs / fallbackUsPerPosition), firstPositionMax));
}

/**
 * Moves a restored state to its own positions. Only the first call has an effect: two primaries may each propose it.
 */
export function finishRestore(state: KernelState, clockUs: number): KernelState {
  const { restored } = state;
  if (restored === null || !restored.isPending) return state;
  const position = firstPosition(state, restored.gaps, clockUs);
  assert(Number.isSafeInteger(position), 'positions are safe integers');
  assert(position > state.position, 'a restored cluster continues above the positions of its backup');
  const gaps = boundedGaps([...restored.gaps, [state.position, position]]);
  return { ...state, position, restored: { cluster: restored.cluster, isPending: false, gaps } };
}
