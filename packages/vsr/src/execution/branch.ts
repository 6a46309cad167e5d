import type { Replica } from '../replica.ts';

/**
 * Continues from a branch of a state that was just captured. Otherwise reading the capture later would have to undo all
 * subsequent changes to its tables at once.
 */
export function branchState<S>(r: Replica<S>): void {
  if (r.machine.branch !== undefined) r.state = r.machine.branch(r.state);
}
