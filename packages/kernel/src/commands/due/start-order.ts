import { intKey, intOfKey } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { actionsTable, readyActionsTable } from '../../rows/internal-tables.ts';
import { type ActionListEntry, textKey } from './action-rows.ts';
import { isDerivedRunId } from './run-ids.ts';

// The queue sorts actions by due time, and equal times by run id. Generated ids sort in the order of their starts, but
// derived ids are hashes. An action that would overtake an earlier one is therefore due a microsecond after it. The
// order needs no further stored field, so it also holds in a cluster of an earlier version to which the tenant moves.

/**
 * A delayed action is due less than this much later than it asked for. Delays are given in milliseconds, so starts with
 * different delays keep the order of those. Each microsecond orders at least one action, and two on average.
 */
const delayedSpreadUs = 1_000;

interface Place {
  readonly dueAt: number;
  readonly runId: string;
}

/** The last ready action of this name, unless it was due before the current op. */
function lastReady(draft: Draft, tenantId: number, name: string): Place | undefined {
  const prefix = textKey(name);
  const last = draft.table(tenantId, readyActionsTable)?.rows.descend(`${prefix}\xff`);
  if (last?.key?.startsWith(prefix) !== true) return undefined;
  const [, dueAt, runId] = last.value.cells as ActionListEntry;
  return dueAt < draft.timestamp ? undefined : { dueAt, runId };
}

/** The last action whose deadline is within `delayedSpreadUs` from `dueAt`. */
function lastDelayed(draft: Draft, tenantId: number, dueAt: number): Place | undefined {
  const table = draft.table(tenantId, actionsTable);
  const last = table?.expiries.descend(intKey(dueAt + delayedSpreadUs));
  if (last?.key === undefined || intOfKey(last.key) < dueAt) return undefined;
  const runId = table?.rows.get(last.value)?.cells[0];
  return typeof runId === 'string' ? { dueAt: intOfKey(last.key), runId } : undefined;
}

/** The due time that queues a new action after those that were started before it for the time `dueAt`. */
export function dueInStartOrder(draft: Draft, tenantId: number, name: string, { dueAt, runId }: Place): number {
  // The latest due times are left as they are, because a later one would not be a safe integer.
  if (!draft.rules.ordersDerivedStarts || dueAt > Number.MAX_SAFE_INTEGER - delayedSpreadUs) return dueAt;
  const isReady = dueAt === draft.timestamp;
  const last = isReady ? lastReady(draft, tenantId, name) : lastDelayed(draft, tenantId, dueAt);
  if (last === undefined) return dueAt;
  const isLastMoved = isReady && last.dueAt > dueAt;
  if (!isLastMoved && !isDerivedRunId(runId) && !isDerivedRunId(last.runId)) return dueAt;
  const after = last.dueAt + (runId > last.runId ? 0 : 1);
  return isReady ? after : Math.min(after, dueAt + delayedSpreadUs - 1);
}
