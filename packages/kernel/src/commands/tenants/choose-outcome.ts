import { type IdempotencyWindow, markNewest } from '../../state/idempotency-window.ts';
import { largestShare, type Measure, oldestPositionKey, sharesByKeys, totalsOf } from '../../state/key-shares.ts';
import type { OutcomeView } from '../../state/outcome-record.ts';

// Chooses the key that a full idempotency window evicts. The keys of one caller are called its share. A window with a
// limit of N keys keeps a key if either rule asks for it:
//
// 1. It is one of the newest N, so that a busy caller can repeat a whole batch.
// 2. It is within its caller's fair part of N, so that a flood cannot evict the keys that quiet callers still need.
//    The fair part is the largest number to which all shares can be cut so that they fit into N together.
//
// A window therefore holds at most twice its limit, and exactly its limit while no caller is much busier than others.
// For example, with a limit of 1,000, one user has 30 keys and an import then makes 5,000. The window keeps the import's
// newest 1,000 and the user's 30. Protocol version 6 has only the second rule.

/** An outcome to evict. `oldest` stands for the window's oldest, whose eviction a move need not record. */
export type Choice = OutcomeView | 'oldest';

/**
 * A caller's fair part is at least this fraction of the window. If the shares still do not fit, the window's oldest key
 * is evicted. Otherwise, among a million callers with one key each, a caller's second write would evict its first key.
 */
const smallShare = 1 / 16;

/**
 * The oldest outcome of the largest share, however new it is. If the share of the caller that is writing (`writer`) ties
 * for the largest, the outcome is taken from that share.
 */
export function oldestOfLargest(window: IdempotencyWindow, measure: Measure, writer?: string): Choice {
  const { shares, outcomes } = window;
  let share = shares.keys === 0 ? undefined : largestShare(shares, measure);
  if (share === undefined) return 'oldest';
  let amount = totalsOf(shares, share)[measure];
  if (writer !== undefined && writer !== share) {
    const own = totalsOf(shares, writer)[measure];
    if (own >= amount) [share, amount] = [writer, own];
  }
  const total = measure === 'keys' ? outcomes.size : window.excessBytes;
  // Treat the outcomes without a recorded caller as one more share, of size `total - shares[measure]`. If that is
  // larger, evict the window's oldest, which is one of them.
  if (amount <= total * smallShare || amount < total - shares[measure]) return 'oldest';
  return outcomes.get(oldestPositionKey(shares, share) ?? '') ?? 'oldest';
}

interface Share {
  readonly share: string;
  readonly keys: number;
}

/**
 * Yields the shares of more than `keysMin` keys, the largest first. The writer's goes before those that it equals or
 * exceeds, because ranks are rounded.
 */
function* busyShares({ shares }: IdempotencyWindow, keysMin: number, writer?: string): Generator<Share, undefined> {
  let own = writer === undefined ? undefined : { share: writer, keys: totalsOf(shares, writer).keys };
  for (const share of sharesByKeys(shares)) {
    if (share === writer && own === undefined) continue;
    const keys = share === own?.share ? own.keys : totalsOf(shares, share).keys;
    if (own !== undefined && own.keys >= keys) {
      if (own.keys > keysMin) yield own;
      own = undefined;
    }
    if (keys <= keysMin) break;
    if (share !== writer) yield { share, keys };
  }
  return undefined;
}

/**
 * The size up to which a share loses keys only in order of age. The outcomes without a recorded caller count as one more
 * share. They are the window's oldest, so they go before the keys of any smaller share.
 */
const smallKeys = ({ outcomes, shares }: IdempotencyWindow, limit: number): number =>
  Math.max(1, Math.floor(limit * smallShare), outcomes.size - shares.keys - 1);

/** The oldest outcome of a share, unless it is at or after the key `keptFrom`. */
function oldestBefore(window: IdempotencyWindow, share: string, keptFrom: string): OutcomeView | undefined {
  const key = oldestPositionKey(window.shares, share);
  return key !== undefined && key < keptFrom ? window.outcomes.get(key) : undefined;
}

/** An outcome that neither rule keeps, if a draft's own window has one. The window must be over its limit. */
export function surplusOutcome(window: IdempotencyWindow, limit: number, writer?: string): Choice | undefined {
  if (window.shares.keys === 0) return 'oldest';
  // The sizes of the busy shares that hold only the newest keys. There are at most 16, because of `smallShare`.
  const passed: number[] = [];
  const fitsWhenCutTo = (keysMax: number): boolean =>
    passed.reduce((size, keys) => size - Math.max(0, keys - keysMax), window.outcomes.size) <= limit;
  const keysMin = smallKeys(window, limit);
  for (const { share, keys } of busyShares(window, keysMin, writer)) {
    if (fitsWhenCutTo(keys)) return undefined;
    const outcome = oldestBefore(window, share, markNewest(window, limit));
    if (outcome !== undefined) return outcome;
    passed.push(keys);
  }
  return fitsWhenCutTo(keysMin) ? undefined : 'oldest';
}

/** The oldest outcome of the largest share that has one before the key `keptFrom`, which must not be the oldest key. */
export function oldestOfBusiest(window: IdempotencyWindow, keptFrom: string): Choice {
  for (const { share } of busyShares(window, smallKeys(window, window.outcomes.size))) {
    const outcome = oldestBefore(window, share, keptFrom);
    if (outcome !== undefined) return outcome;
  }
  return 'oldest';
}
