import { assert } from '@kimberlite/base';
import { putSignOut, type SignOutRow } from '../../commands/tenants/sign-out.ts';
import { Draft } from '../../draft/draft.ts';
import { signOutsTable } from '../../rows/internal-tables.ts';
import { isAway } from '../../state/gates.ts';
import type { SignOutCells } from '../../state/sign-outs.ts';
import type { KernelState } from '../../state/state.ts';

export type CopiedSignOut = SignOutRow & { readonly version: number };

/** Copies the sign-outs of the tables whose keys start with `prefix`. May throw `SegmentUnavailable`. */
export function* signOutsOf({ tables }: KernelState, prefix = ''): Generator<CopiedSignOut, undefined> {
  for (const table = tables.ascend(prefix); table.key?.startsWith(prefix) === true; table.next()) {
    const { name, tenantId, rows } = table.value;
    if (name !== signOutsTable) continue;
    for (const at = rows.ascend(); at.key !== undefined; at.next()) {
      const { version, cells, expiresAt = Infinity } = at.value;
      yield { tenantId, version, cells: cells as SignOutCells, expiresAt };
    }
  }
}

/** Like `withLaterRevocations`, for the sign-outs of the tenants that the state serves. */
export function withLaterSignOuts(
  state: KernelState,
  later: readonly CopiedSignOut[],
): { readonly state: KernelState; readonly count: number } {
  const draft = new Draft(state);
  let count = 0;
  for (const row of later) {
    const tenant = draft.tenant(row.tenantId);
    if (row.version <= state.position || tenant === undefined || isAway(tenant)) continue;
    const problem = putSignOut(draft, row, true);
    assert(problem === undefined, 'no quota applies to a restored sign-out');
    count += 1;
  }
  return { state: draft.finish(), count };
}
