import { intKey, intOfKey, zeroDigest } from '@kimberlite/language/packed';
import { outcomePlain } from '../state/entry-digest.ts';
import { type IdempotencyWindow, oldestOutcome } from '../state/idempotency-window.ts';
import { buildOutcome, type OutcomeView, withoutShare } from '../state/outcome-record.ts';
import { evictedOutcomesMax, type PartWriter, partWork } from './part-writer.ts';

// Copies a moving tenant's idempotency window. New outcomes are only appended, so a position tracks the progress. An
// outcome is removed in three cases: it is the oldest, a newer one reuses its key, or it is evicted out of order, which
// the move's journal records.

/** Returns false if the part has taken only a fragment. */
function writeOutcome(out: PartWriter, outcome: OutcomeView): boolean {
  const { position, isVersion1 } = outcome;
  const body = out.begin(isVersion1 ? 'version1Outcome' : 'outcome');
  body.i64(position);
  if (isVersion1) body.plain(outcomePlain(outcome));
  else body.range(outcome.memory.data, outcome.from, outcome.to);
  return out.end(partWork.outcome);
}

function writeEviction(out: PartWriter, below: number, count: number): void {
  out.begin('eviction').plain([below, count]);
  out.end(count * partWork.outcome);
  out.cursor.outcomes -= count;
}

/**
 * Adds items that evict the copy's outcomes before position `below`, enough to shrink the copy to `size` outcomes.
 * Returns whether all the items fitted in the part.
 */
function shrinkCopy(out: PartWriter, size: number, below: number): boolean {
  while (out.cursor.outcomes > size) {
    if (out.isFull) return false;
    writeEviction(out, below, Math.min(out.cursor.outcomes - size, evictedOutcomesMax));
  }
  return true;
}

/** No outcome of a tenant has this position, because creating the tenant takes one. */
const unusedPosition = 1;
const positionKeyBytes = 8;

/**
 * Adds items that remove an evicted outcome, named by a journal entry, from the copy. A target of an earlier release
 * can only evict its oldest outcomes. So one item replaces the outcome by a placeholder with the same key and the
 * lowest position, and a second evicts the placeholder.
 */
export function removeEvicted(out: PartWriter, entry: string): void {
  if (intOfKey(entry) > out.cursor.outcomePosition) return;
  const when = { position: unusedPosition, timestamp: 0 };
  const outcome = { ok: true, op: 0, isReplay: false, ...when } as const;
  const placeholder = { idKey: entry.slice(positionKeyBytes), commandHash: zeroDigest, outcome, ...when };
  // Any tenant id will do here. It only seeds the record's hash, which is not sent.
  writeOutcome(out, buildOutcome(0, placeholder, false));
  writeEviction(out, unusedPosition + 1, 1);
}

/** Adds what the copy's window lacks, and returns whether all of that fitted. */
export function readOutcomes(out: PartWriter, window: IdempotencyWindow | undefined, keepsShares: boolean): boolean {
  const { cursor } = out;
  const end = cursor.position + 1;
  if (window === undefined) return shrinkCopy(out, 0, end);
  // When copying from the start, first remove all outcomes that the copy has. It has some if the move's journal
  // overflowed and the cursor was reset.
  if (cursor.outcomePosition === 0 && !shrinkCopy(out, 0, end)) return false;
  for (const at = window.outcomes.ascend(intKey(cursor.outcomePosition + 1)); at.key !== undefined; at.next()) {
    const outcome = at.value;
    if (out.isFull || !writeOutcome(out, keepsShares ? outcome : withoutShare(window.tenantId, outcome))) return false;
    cursor.outcomePosition = outcome.position;
    cursor.outcomes += 1;
  }
  const { size } = window.outcomes;
  return cursor.outcomes <= size || shrinkCopy(out, size, oldestOutcome(window)?.position ?? end);
}
