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
import { type IdempotencyWindow, keyOfNewest, oldestOutcome, removeOutcome } from '../../state/idempotency-window.ts';
import type { Measure } from '../../state/key-shares.ts';
import { type Choice, oldestOfBusiest, oldestOfLargest, surplusOutcome } from './choose-outcome.ts';

// A tenant's idempotency window holds a limited number of keys. choose-outcome.ts decides which one goes.

function hasExpired({ timestamp }: Draft, window: IdempotencyWindow): boolean {
  if (timestamp - window.oldestUs <= idempotencyAgeMaxUs) return false;
  window.oldestUs = oldestOutcome(window)?.timestamp ?? timestamp;
  return timestamp - window.oldestUs > idempotencyAgeMaxUs;
}

/** Removes the chosen outcome from the draft's own window. */
function evict(draft: Draft, window: IdempotencyWindow, choice: Choice): void {
  assert(window.edit === draft.edit, 'a draft evicts only from its own copy of a window');
  const outcome = choice === 'oldest' ? oldestOutcome(window) : choice;
  assert(outcome !== undefined, 'an empty window needs no eviction');
  if (choice !== 'oldest') noteEvictedOutcome(draft, window.tenantId, choice);
  removeOutcome(window, outcome, draft.edit);
}

/**
 * Returns a function that frees budget by removing one outcome from the draft's own window, an expired one if there is
 * any. Nothing may be added to the window between its calls.
 */
export function budgetEvictor(draft: Draft, window: IdempotencyWindow): (measure: Measure) => void {
  let keptFrom: string | undefined;
  const choose = (measure: Measure): Choice => {
    if (hasExpired(draft, window)) return 'oldest';
    if (measure !== 'keys' || !draft.rules.keepsWholeWindow) return oldestOfLargest(window, measure);
    if (window.shares.keys === 0 || window.outcomes.size <= idempotencyWindowMin) return 'oldest';
    keptFrom ??= keyOfNewest(window, idempotencyWindowMin);
    return oldestOfBusiest(window, keptFrom);
  };
  return (measure) => evict(draft, window, choose(measure));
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
    const choice = hasExpired(draft, window) ? 'oldest' : beyondLimit(draft, window, limit, writer);
    if (choice === undefined) return;
    changeWindow(draft, tenantId, () => evict(draft, window, choice));
  }
}

function beyondLimit(draft: Draft, window: IdempotencyWindow, limit: number, writer?: string): Choice | undefined {
  if (window.outcomes.size <= limit) return undefined;
  return draft.rules.keepsWholeWindow ? surplusOutcome(window, limit, writer) : oldestOfLargest(window, 'keys', writer);
}
