import type { Replica } from '../replica.ts';

/**
 * What was just captured is read later, when many ops may have changed the same tables: all of that would have to be undone
 * for it at once. So the ops that follow go on from a branch, and leave it what it has.
 */
export function branchState<S>(r: Replica<S>): void {
  if (r.machine.branch !== undefined) r.state = r.machine.branch(r.state);
}
