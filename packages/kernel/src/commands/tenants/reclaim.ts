import { changeBytesMax, outcomeOverheadBytes, reclaimedIdsPerOp, reclaimSliceBytes } from '@kimberlite/language';
import type { Draft } from '../../draft/draft.ts';
import { changeWindow } from '../../draft/idempotency.ts';
import { linkedMove } from '../../draft/move-record.ts';
import { isCompared } from '../../state/gates.ts';
import { guaranteedBytes, type IdempotencyWindow } from '../../state/idempotency-window.ts';
import { effectiveBudgetBytes, type KernelState, reclaimableBytes } from '../../state/state.ts';
import type { OrderedMap } from '../../storage/collections/ordered-map.ts';
import { releaseHistory } from '../rows/record-change.ts';
import { budgetEvictor } from './evict-outcomes.ts';

// From protocol version 2, history and idempotency keys may use whatever part of the budget the rows leave free. They
// give it back when rows need it, so they never cause a write to be refused: history first, and the largest holder
// first.
//
// For example, when an insert takes the total over the budget, the tenant with the most history loses its oldest
// changes. Keys are evicted only when no history can be spared.

const spareBytes = (window: IdempotencyWindow): number => window.usedBytes - guaranteedBytes(window);

/** The entry with the most bytes, if any has some. It skips a tenant whose two copies are being compared for a move. */
function largest<V extends { readonly tenantId: number }>(
  draft: Draft,
  map: OrderedMap<V>,
  bytesOf: (value: V) => number,
): V | undefined {
  let found: V | undefined;
  for (const at = map.ascend(); at.key !== undefined; at.next()) {
    const isLarger = bytesOf(at.value) > (found === undefined ? 0 : bytesOf(found));
    if (isLarger && !isCompared(draft.tenant(at.value.tenantId), draft.timestamp)) found = at.value;
  }
  return found;
}

type Histories = Pick<KernelState, 'moves' | 'changes' | 'changeBytes' | 'timestamp'>;

/**
 * The bytes of history that cannot be trimmed now, because a move is comparing their tenant's copies in two clusters.
 */
function comparedBytes({ moves, changes, timestamp }: Histories): number {
  let bytes = 0;
  for (const at = moves.ascend(); at.key !== undefined; at.next()) {
    if (isCompared({ move: linkedMove(at.value) }, timestamp)) bytes += changes.get(at.key)?.version2Bytes ?? 0;
  }
  return bytes;
}

/**
 * The bytes of history that may be trimmed: those above `changeBytesMax`. The history of a tenant that is being
 * compared for a move is left out of the sum. Otherwise the other tenants would lose each change as soon as it is
 * stored.
 */
const spareHistoryBytes = (state: Histories): number =>
  state.changeBytes <= changeBytesMax ? 0 : Math.max(0, state.changeBytes - comparedBytes(state) - changeBytesMax);

/** Whether a ReclaimHistory can free anything. */
export const hasReclaimableHistory = (state: Histories): boolean => spareHistoryBytes(state) > 0;

/** Trims the history of the tenant that has the most. Returns false if there was none to reclaim. */
function reclaimHistory(draft: Draft, bytes: number): boolean {
  const overBytes = spareHistoryBytes(draft);
  const log = overBytes > 0 ? largest(draft, draft.changes, ({ version2Bytes }) => version2Bytes) : undefined;
  if (log === undefined) return false;
  // Trim at most half of this tenant's history at once, so that a large shortage also falls on the tenants with the
  // next largest histories.
  releaseHistory(draft, log.tenantId, Math.min(bytes, overBytes, log.version2Bytes / 2));
  return true;
}

function reclaimIds(draft: Draft, bytes: number): void {
  const spent = draft.spentInOp;
  let { reclaimed } = spent;
  if (reclaimed >= reclaimedIdsPerOp) return;
  const tenantId = largest(draft, draft.idempotency, spareBytes)?.tenantId;
  if (tenantId === undefined) return;
  changeWindow(draft, tenantId, (window) => {
    const bytesMax = window.usedBytes - bytes;
    const evict = budgetEvictor(draft, window);
    for (; reclaimed < reclaimedIdsPerOp && window.usedBytes > bytesMax; reclaimed++) {
      const spare = spareBytes(window);
      if (spare === 0) return;
      // Evict by size if large results make up most of the reclaimable bytes, and otherwise by number of keys.
      evict(2 * window.excessBytes > spare ? 'excessBytes' : 'keys');
    }
  });
  draft.counters.changedBytes += (reclaimed - spent.reclaimed) * outcomeOverheadBytes;
  draft.counters.spent = { ...spent, reclaimed };
}

/**
 * Frees history, and then idempotency keys, if the budget is exceeded. It runs after every command with bounded work,
 * so reaching a lowered budget takes several commands.
 */
export function reclaim(draft: Draft): void {
  const excessBytes = draft.usedBytes + reclaimableBytes(draft) - effectiveBudgetBytes(draft);
  if (excessBytes <= 0) return;
  const bytes = Math.max(excessBytes, reclaimSliceBytes);
  if (reclaimHistory(draft, bytes) || draft.spareOutcomeBytes === 0) return;
  // Decide whether to evict idempotency keys, counting only the history that a move has frozen for comparison. During
  // such a move, the other tenants still keep their minimum of history. That can take the total over the budget, but
  // must not cost any keys.
  const heldBytes = Math.max(0, comparedBytes(draft) - changeBytesMax);
  if (draft.usedBytes + draft.spareOutcomeBytes + heldBytes > effectiveBudgetBytes(draft)) reclaimIds(draft, bytes);
}

/** Logs that one ReclaimHistory trims. The primary proposes another if that was not enough. */
const reclaimedLogsMax = 16;

export function reclaimHistoryTo(draft: Draft, limitBytes: number): undefined {
  for (let i = 0; i < reclaimedLogsMax; i++) {
    const excessBytes = draft.usedBytes + reclaimableBytes(draft) - limitBytes;
    if (excessBytes <= 0 || !reclaimHistory(draft, excessBytes)) break;
  }
  return undefined;
}
