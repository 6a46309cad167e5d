import { assert } from '@kimberlite/base';
import {
  idempotencyAgeMaxUs,
  idempotencyEvictionsPerCommand,
  idempotencyWindowDefault,
  idempotencyWindowMin,
} from '@kimberlite/language';
import type { Draft } from '../../draft/draft.ts';
import { changeWindow } from '../../draft/idempotency.ts';
import { noteEvictedOutcome } from '../../schema/journal.ts';
import { type IdempotencyWindow, oldestOutcome, removeOutcome } from '../../state/idempotency-window.ts';
import { largestShare, type Measure, oldestPositionKey, totalsOf } from '../../state/key-shares.ts';
import type { OutcomeView } from '../../state/outcome-record.ts';

// A tenant's idempotency window holds a limited number of keys. If the oldest always went first, one caller's flood
// would evict the keys that other callers still need for their retries. So a full window evicts the oldest key of the
// caller that holds the most. The keys of one caller are called its share.
//
// For example, if an import holds nine tenths of the keys, each new key evicts one of the import's, and a user's older
// key stays until it expires.

/**
 * If the largest share is at most this fraction of the window, the window's oldest key is evicted instead. Otherwise,
 * among a million callers with one key each, a caller's second write would at once evict its first key.
 */
const smallShare = 1 / 16;

/**
 * The oldest outcome of the largest share. Undefined if that share is within `smallShare` of the window, or holds less
 * than all outcomes without a recorded caller together. The window's oldest outcome is then evicted instead.
 */
function oldestOfLargest(window: IdempotencyWindow, measure: Measure, writer?: string): OutcomeView | undefined {
  const { shares, outcomes } = window;
  let share = shares.keys === 0 ? undefined : largestShare(shares, measure);
  if (share === undefined) return undefined;
  let amount = totalsOf(shares, share)[measure];
  if (writer !== undefined && writer !== share) {
    const own = totalsOf(shares, writer)[measure];
    if (own >= amount) [share, amount] = [writer, own];
  }
  const total = measure === 'keys' ? outcomes.size : window.excessBytes;
  // Treat the outcomes without a recorded caller as one more share, of size `total - shares[measure]`. If that is
  // larger, return undefined: they are the window's oldest, so evicting the oldest takes one of them.
  if (amount <= total * smallShare || amount < total - shares[measure]) return undefined;
  return outcomes.get(oldestPositionKey(shares, share) ?? '');
}

function hasExpired({ timestamp }: Draft, window: IdempotencyWindow): boolean {
  if (timestamp - window.oldestUs <= idempotencyAgeMaxUs) return false;
  window.oldestUs = oldestOutcome(window)?.timestamp ?? timestamp;
  return timestamp - window.oldestUs > idempotencyAgeMaxUs;
}

/**
 * Removes one outcome from the draft's own window, an expired one if there is any. If the share of the caller that is
 * writing (`writer`) ties for the largest, the outcome is taken from that share.
 */
export function evictOutcome(draft: Draft, window: IdempotencyWindow, measure: Measure, writer?: string): void {
  assert(window.edit === draft.edit, 'a draft evicts only from its own copy of a window');
  const chosen = hasExpired(draft, window) ? undefined : oldestOfLargest(window, measure, writer);
  const outcome = chosen ?? oldestOutcome(window);
  assert(outcome !== undefined, 'an empty window needs no eviction');
  if (chosen !== undefined) noteEvictedOutcome(draft, window.tenantId, chosen);
  removeOutcome(window, outcome, draft.edit);
}

/** The number of ids that a tenant's window may hold. Without a tenant, that of the cluster's own window. */
function windowLimit(draft: Draft, tenantId: number): number {
  const tenant = draft.tenant(tenantId);
  if (draft.accounting === 1 || tenant === undefined) return idempotencyWindowMin;
  return tenant.idempotencyWindow ?? idempotencyWindowDefault;
}

/**
 * Evicts a few outcomes that exceed the window's size or age limit. Call it after adding an outcome; `writer` is the
 * share of that outcome's caller.
 */
export function trimWindow(draft: Draft, tenantId: number, writer: string | undefined): void {
  const [window, limit] = [draft.ownWindow(tenantId), windowLimit(draft, tenantId)];
  for (let evicted = 0; evicted < idempotencyEvictionsPerCommand; evicted++) {
    if (window.outcomes.size <= limit && !hasExpired(draft, window)) return;
    changeWindow(draft, tenantId, () => evictOutcome(draft, window, 'keys', writer));
  }
}
