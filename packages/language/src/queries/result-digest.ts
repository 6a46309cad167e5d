import { type Plain, scratch } from '../packed/packed.ts';
import { withDepthMax } from '../limits/limits.ts';
import { Digest, zeroDigest } from '../packed/digest.ts';
import type { QueryAnswer } from './query-types.ts';

// A transaction carries a digest of each result that it depends on. Replicas recompute the digests when they apply the
// log, so the way they are computed must not change.

const hash = new Digest();

/** 52 bits of the hash of what `scratch` holds, plus one. The digest 0 stands for an absent row. */
export function scratchDigest(): number {
  scratch.hash(hash, zeroDigest);
  return (hash.a >>> 12) * 0x1_0000_0000 + (hash.b >>> 0) + 1;
}

export function digestOf(value: Plain): number {
  scratch.reset().plain(value);
  return scratchDigest();
}

/** The digest of a query's result, from its rows as the cluster returns them. */
export function answerDigest({ rows, cursor }: Pick<QueryAnswer, 'rows' | 'cursor'>): number {
  // The negative starting depth allows extra nesting: each level of `with` wraps the values in a list and a row.
  scratch.reset().plain([rows as Plain, cursor !== undefined], -2 * withDepthMax);
  return scratchDigest();
}
