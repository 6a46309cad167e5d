import { foundingPosition, positionsOfOneCluster } from '../state/position-gaps.ts';
import type { KernelState } from '../state/state.ts';

// Restoring as protocol version 1 did it: each cluster owns a fixed range of positions, the one after its backup's.
// Clusters restored that way still run. Two restores of one backup shared a range, so new restores use
// restore/restore.ts.

/** The initial state of a cluster restored from `state` under protocol version 1. */
export const refounded = (state: KernelState): KernelState => {
  return { ...state, position: foundingPosition(state.position) + positionsOfOneCluster };
};
