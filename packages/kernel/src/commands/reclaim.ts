import { releaseHistory } from '../changes/record-change.ts';
import type { OrderedMap } from '../collections/ordered-map.ts';
import { changeBytesMax, outcomeOverheadBytes, reclaimedIdsPerOp, reclaimSliceBytes } from '../limits.ts';
import type { Draft } from '../state/draft.ts';
import { changeWindow } from '../state/idempotency.ts';
import { guaranteedBytes, oldestOutcome, removeOutcome } from '../state/idempotency-window.ts';
import { effectiveBudgetBytes, reclaimableBytes, spentIn } from '../state/state.ts';

// From protocol version 2, history and idempotency keys may use whatever part of the budget the rows leave free. They give it
// back when rows need it, so they never cause a write to be refused: history first, and the largest holder first.

function largest<V>(map: OrderedMap<V>, bytesOf: (value: V) => number): V {
  const at = map.ascend();
  let found = at.value;
  for (at.next(); at.key !== undefined; at.next()) if (bytesOf(at.value) > bytesOf(found)) found = at.value;
  return found;
}

function reclaimHistory(draft: Draft, bytes: number): void {
  const log = largest(draft.changes, ({ version2Bytes }) => version2Bytes);
  const overBytes = draft.changeBytes - changeBytesMax;
  // At most half at once, so that a large shortage is shared with the next largest logs.
  releaseHistory(draft, log.tenantId, Math.min(bytes, overBytes, log.version2Bytes / 2));
}

function reclaimIds(draft: Draft, bytes: number): void {
  const spent = spentIn(draft, draft.op);
  let { reclaimed } = spent;
  if (reclaimed >= reclaimedIdsPerOp) return;
  const { tenantId } = largest(draft.idempotency, (window) => window.usedBytes - guaranteedBytes(window));
  changeWindow(draft, tenantId, (window) => {
    const bytesMax = window.usedBytes - bytes;
    for (; reclaimed < reclaimedIdsPerOp && window.usedBytes > bytesMax; reclaimed++) {
      const oldest = oldestOutcome(window);
      if (oldest === undefined || window.usedBytes === guaranteedBytes(window)) return;
      removeOutcome(window, oldest, draft.edit);
    }
  });
  draft.changedBytes += (reclaimed - spent.reclaimed) * outcomeOverheadBytes;
  draft.spent = { ...spent, reclaimed };
}

/** Runs after every command. The work is bounded, so a lowered budget is reached over several commands. */
export function reclaim(draft: Draft): void {
  const excessBytes = draft.usedBytes + reclaimableBytes(draft) - effectiveBudgetBytes(draft);
  if (excessBytes <= 0) return;
  const bytes = Math.max(excessBytes, reclaimSliceBytes);
  if (draft.changeBytes > changeBytesMax) reclaimHistory(draft, bytes);
  else if (draft.spareOutcomeBytes > 0) reclaimIds(draft, bytes);
}

/** Logs that one ReclaimHistory trims. The primary proposes another if that was not enough. */
const reclaimedLogsMax = 16;

export function reclaimHistoryTo(draft: Draft, limitBytes: number): undefined {
  for (let i = 0; i < reclaimedLogsMax && draft.changeBytes > changeBytesMax; i++) {
    const excessBytes = draft.usedBytes + reclaimableBytes(draft) - limitBytes;
    if (excessBytes <= 0) break;
    reclaimHistory(draft, excessBytes);
  }
  return undefined;
}
