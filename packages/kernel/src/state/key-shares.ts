import { Digest, intKey, intOfKey } from '@kimberlite/language/packed';
import type { Edit } from '../storage/collections/ordered-map.ts';
import type { ByteMap } from '../storage/pages/byte-map.ts';
import { emptyTextMap, putText } from './text-map.ts';

// A share is the part of an idempotency window that one caller holds. A window can have as many callers as keys, so
// their shares are records in a map, which need not be in memory. The first letter of a record's key gives its kind:
//   o · share · position            one of the share's outcomes
//   t · share                       its totals, as the value
//   k or x · rank · share           its place by keys or by excess bytes, the largest first

/** What a share holds. `excessBytes` is as in `IdempotencyWindow`. */
export interface ShareTotals {
  keys: number;
  excessBytes: number;
}

export type Measure = keyof ShareTotals;

/**
 * Each caller's share of an idempotency window, derived from the outcomes that record a caller. `keys` and
 * `excessBytes` are summed over all shares.
 */
export interface KeyShares extends ShareTotals {
  records: ByteMap<string>;
  /** What the shares add to the window's digest. */
  readonly digest: Digest;
}

export const noShares = (): KeyShares => ({ records: emptyTextMap(), keys: 0, excessBytes: 0, digest: new Digest() });

export const copyShares = ({ records, keys, excessBytes, digest }: KeyShares): KeyShares => ({
  records,
  keys,
  excessBytes,
  digest: digest.copy(),
});

const kinds = { outcome: 'o', totals: 't', keys: 'k', excessBytes: 'x' } as const;
const measures: readonly Measure[] = ['keys', 'excessBytes'];
const intKeyBytes = 8;

export const sharedOutcomeKey = (share: string, positionKey: string): string => kinds.outcome + share + positionKey;

/**
 * Rounds a share's keys or bytes down to six significant bits. Shares are ordered by this rank, so most writes of a
 * busy caller need not update the order. Amounts below 2 have rank 0, for which no record is stored.
 */
function rankOf(amount: number): number {
  let step = 1;
  while (amount >= 64 * step) step *= 2;
  return amount < 2 ? 0 : amount - (amount % step);
}

const rankKey = (measure: Measure, rank: number, share: string): string =>
  kinds[measure] + intKey(Number.MAX_SAFE_INTEGER - rank) + share;

const decodeTotals = (value: string | undefined): ShareTotals =>
  value === undefined
    ? { keys: 0, excessBytes: 0 }
    : { keys: intOfKey(value), excessBytes: intOfKey(value.slice(intKeyBytes)) };

export const totalsOf = ({ records }: KeyShares, share: string): ShareTotals =>
  decodeTotals(records.get(kinds.totals + share));

/**
 * Decodes a record of a share's totals, and derives the keys of the records that rank it. Undefined for any other kind
 * of record.
 */
export function readTotals(key: string, value: string): { totals: ShareTotals; rankKeys: string[] } | undefined {
  if (!key.startsWith(kinds.totals)) return undefined;
  const totals = decodeTotals(value);
  const ranked = measures.filter((measure) => rankOf(totals[measure]) > 0);
  return { totals, rankKeys: ranked.map((measure) => rankKey(measure, rankOf(totals[measure]), key.slice(1))) };
}

/** Adds an outcome to a share, or with a negative `change` removes it. */
export function changeShare(
  shares: KeyShares,
  share: string,
  positionKey: string,
  change: ShareTotals,
  edit: Edit,
): void {
  const write = (key: string, value: string | null): void => {
    shares.records = value === null ? shares.records.delete(key, edit) : putText(shares.records, key, value, edit);
  };
  const totals = totalsOf(shares, share);
  for (const measure of measures) {
    const before = rankOf(totals[measure]);
    totals[measure] += change[measure];
    shares[measure] += change[measure];
    const after = rankOf(totals[measure]);
    if (before === after) continue;
    if (before > 0) write(rankKey(measure, before, share), null);
    if (after > 0) write(rankKey(measure, after, share), '');
  }
  write(sharedOutcomeKey(share, positionKey), change.keys > 0 ? '' : null);
  write(kinds.totals + share, totals.keys === 0 ? null : intKey(totals.keys) + intKey(totals.excessBytes));
}

/** What follows the prefix in the first key that has it. */
function firstAfter({ records }: KeyShares, prefix: string): string | undefined {
  const { key } = records.ascend(prefix);
  return key?.startsWith(prefix) === true ? key.slice(prefix.length) : undefined;
}

/**
 * The share that holds the most keys or excess bytes, as rounded by `rankOf`. Undefined if no share has more than 1.
 */
export const largestShare = (shares: KeyShares, measure: Measure): string | undefined =>
  firstAfter(shares, kinds[measure])?.slice(intKeyBytes);

/** Yields the shares that hold more than one key, the largest first as rounded by `rankOf`. */
export function* sharesByKeys({ records }: KeyShares): Generator<string, undefined> {
  for (const at = records.ascend(kinds.keys); at.key?.startsWith(kinds.keys) === true; at.next())
    yield at.key.slice(kinds.keys.length + intKeyBytes);
  return undefined;
}

export const oldestPositionKey = (shares: KeyShares, share: string): string | undefined =>
  firstAfter(shares, kinds.outcome + share);
