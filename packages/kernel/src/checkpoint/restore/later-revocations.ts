import { putRevocation, removeRevocation } from '../../state/revocations.ts';
import type { KernelState } from '../../state/state.ts';
import { endEdit, newEdit } from '../../storage/collections/ordered-map.ts';

/**
 * Gives a state the revocations of a later state of its history, so that restoring it makes no token valid again.
 * Returns the state and the number of entries that are new or renewed.
 */
export function withLaterRevocations(
  state: KernelState,
  later: KernelState['revocations'],
): { readonly state: KernelState; readonly count: number } {
  const into = { edit: newEdit(state.branch), digest: state.digest.copy(), revocations: state.revocations };
  const pruned: string[] = [];
  for (const at = state.revocations.entries.ascend(); at.key !== undefined; at.next())
    if (!later.entries.has(at.key)) pruned.push(at.key);
  // Remove the entries that the later state has pruned. Together with its new ones, they could exceed the limit on
  // revocations.
  for (const key of pruned) removeRevocation(into, key);
  let count = 0;
  for (const at = later.entries.ascend(); at.key !== undefined; at.next()) {
    if (at.value.version <= state.position) continue;
    // Give the entry the restored state's position as its version. Its original version is later than that position,
    // which a state does not allow.
    putRevocation(into, state.position, at.value.cells);
    count += 1;
  }
  endEdit(into.edit);
  return { state: { ...state, digest: into.digest, revocations: into.revocations }, count };
}
