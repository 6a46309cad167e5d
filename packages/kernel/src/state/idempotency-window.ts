import { assert } from '@kimberlite/base';
import { idempotencyWindowMin } from '@kimberlite/language';
import { Digest } from '@kimberlite/language/packed';
import type { Edit } from '../storage/collections/ordered-map.ts';
import type { Cursor } from '../storage/collections/sorted-map.ts';
import { ByteMap } from '../storage/pages/byte-map.ts';
import { changeShare, type KeyShares, noShares } from './key-shares.ts';
import { type OutcomeView, readOutcome, withoutShare } from './outcome-record.ts';
import { emptyTextMap, putText } from './text-map.ts';

/** The remembered outcomes of one tenant or, for tenant 0, of commands that belong to none. Key: `tenantKey`. */
export interface IdempotencyWindow {
  edit: Edit | null;
  readonly tenantId: number;
  /** The outcomes, keyed by `intKey` of their command's position, so the oldest comes first. */
  outcomes: ByteMap<OutcomeView>;
  /** Derived: each id's key in `outcomes`. An ordered map, so that no choice of ids can make lookups slow. */
  ids: ByteMap<string>;
  readonly shares: KeyShares;
  usedBytes: number;
  /** Derived: the part of `usedBytes` by which single outcomes exceed `guaranteedOutcomeBytes`. */
  excessBytes: number;
  /**
   * A lower bound on the timestamps of the outcomes. While this time is too recent to have expired, no search for
   * expired outcomes is needed.
   */
  oldestUs: number;
  /**
   * A place among the keys of `outcomes`, and the number of outcomes before it. `keyOfNewest` counts from there, so the two
   * affect only its speed, and are not stored.
   */
  markKey: string;
  outcomesBeforeMark: number;
  readonly digest: Digest;
}

export function emptyWindow(tenantId: number, edit: Edit | null): IdempotencyWindow {
  assert(tenantId >= 0, 'a window belongs to a tenant or, as 0, to none');
  const outcomes = ByteMap.empty(readOutcome);
  return {
    edit,
    tenantId,
    outcomes,
    ids: emptyTextMap(),
    shares: noShares(),
    usedBytes: 0,
    excessBytes: 0,
    oldestUs: 0,
    markKey: '',
    outcomesBeforeMark: 0,
    digest: new Digest(),
  };
}

/**
 * The bytes per remembered outcome that are protected when a full budget makes the cluster free space. An outcome that
 * holds returned rows can be much larger and counts against no quota, so it may be evicted to make space for other
 * tenants' rows.
 */
const guaranteedOutcomeBytes = 1_024;

/**
 * The bytes of an outcome beyond those that are guaranteed. They are always 0 under protocol version 1, which stores no
 * compact success.
 */
const excessOf = ({ isCompactSuccess, bytes }: OutcomeView): number =>
  isCompactSuccess ? Math.max(0, bytes - guaranteedOutcomeBytes) : 0;

/** The share of a window's bytes that its first `idempotencyWindowMin` ids account for. The rest can be reclaimed. */
export function guaranteedBytes({ outcomes: { size }, usedBytes, excessBytes }: IdempotencyWindow): number {
  const bytes = usedBytes - excessBytes;
  return size <= idempotencyWindowMin ? bytes : Math.floor((bytes / size) * idempotencyWindowMin);
}

/** The outcome with this id, however old. */
export function findOutcome({ ids, outcomes }: IdempotencyWindow, idKey: string): OutcomeView | undefined {
  const positionKey = ids.get(idKey);
  return positionKey === undefined ? undefined : outcomes.get(positionKey);
}

export function oldestOutcome({ outcomes }: IdempotencyWindow): OutcomeView | undefined {
  const { memory, at } = outcomes.records().seek('', true);
  return memory === null ? undefined : readOutcome(memory, at);
}

/**
 * The key in `outcomes` of the oldest of the newest `count` outcomes. It counts from the nearest of the window's two
 * ends and its mark.
 */
export function keyOfNewest({ outcomes, markKey, outcomesBeforeMark }: IdempotencyWindow, count: number): string {
  const index = outcomes.size - count;
  assert(count > 0 && index >= 0, 'a window has the outcomes that are counted');
  const fromMark = index - outcomesBeforeMark;
  const distance = Math.min(Math.abs(fromMark), index, count - 1);
  if (distance === index) return keyAfter(outcomes.ascend(), distance);
  if (distance === count - 1) return keyAfter(outcomes.descend(), distance);
  return fromMark >= 0
    ? keyAfter(outcomes.ascend(markKey), distance)
    : keyAfter(outcomes.descend(markKey), distance - 1);
}

function keyAfter(cursor: Cursor<OutcomeView>, steps: number): string {
  for (let step = 0; step < steps; step++) cursor.next();
  assert(cursor.key !== undefined, 'the mark of a window counts the outcomes before it');
  return cursor.key;
}

/** Like `keyOfNewest`, for a draft's own window. It moves the mark there, so that the next call takes few steps. */
export function markNewest(window: IdempotencyWindow, count: number): string {
  window.markKey = keyOfNewest(window, count);
  window.outcomesBeforeMark = window.outcomes.size - count;
  return window.markKey;
}

/** Yields the window's outcomes, oldest first. The window must not change meanwhile. */
export function* outcomesOf(window: IdempotencyWindow): Generator<OutcomeView, undefined> {
  for (const at = window.outcomes.ascend(); at.key !== undefined; at.next()) yield at.value;
  return undefined;
}

const hash = new Digest();

function countInShare({ tenantId, shares }: IdempotencyWindow, outcome: OutcomeView, sign: 1 | -1, edit: Edit): void {
  const { share } = outcome;
  if (share === undefined) return;
  const bare = withoutShare(tenantId, outcome);
  const [gained, lost] = sign > 0 ? [outcome, bare] : [bare, outcome];
  shares.digest.add(hash.read(gained.memory.data, gained.to));
  shares.digest.subtract(hash.read(lost.memory.data, lost.to));
  changeShare(shares, share, outcome.positionKey, { keys: sign, excessBytes: sign * excessOf(outcome) }, edit);
}

/** The window's digest as protocol version 5 would compute it, where an outcome does not record its caller's share. */
export function digestWithoutShares(window: IdempotencyWindow): Digest {
  const digest = window.digest.copy();
  digest.subtract(window.shares.digest);
  return digest;
}

/** Adds an outcome with a new id and position to a draft's own window. */
export function addOutcome(window: IdempotencyWindow, outcome: OutcomeView, idKey: string, edit: Edit): void {
  const { positionKey, memory } = outcome;
  countInShare(window, outcome, 1, edit);
  if (positionKey < window.markKey) window.outcomesBeforeMark += 1;
  window.usedBytes += outcome.bytes;
  window.excessBytes += excessOf(outcome);
  window.digest.add(hash.read(memory.data, outcome.to));
  window.ids = putText(window.ids, idKey, positionKey, edit);
  window.outcomes = window.outcomes.put(positionKey, memory.data, outcome.at, edit);
  assert(window.ids.size === window.outcomes.size, 'each id has one outcome');
}

export function removeOutcome(window: IdempotencyWindow, outcome: OutcomeView, edit: Edit): void {
  const { positionKey } = outcome;
  countInShare(window, outcome, -1, edit);
  if (positionKey < window.markKey) window.outcomesBeforeMark -= 1;
  window.usedBytes -= outcome.bytes;
  window.excessBytes -= excessOf(outcome);
  window.digest.subtract(hash.read(outcome.memory.data, outcome.to));
  window.ids = window.ids.delete(outcome.idKey, edit);
  window.outcomes = window.outcomes.delete(positionKey, edit);
}
