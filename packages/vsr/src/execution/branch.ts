import type { Replica } from '../replica.ts';

/**
 * Switches the replica to a branch of its state, which is an equal state whose changes leave the original's tables
 * alone. Call it after capturing the state for a later read. Without a branch, that read would first have to undo every
 * change made since the capture.
 */
export function branchState<S>(r: Replica<S>): void {
  if (r.machine.branch !== undefined) r.state = r.machine.branch(r.state);
}
