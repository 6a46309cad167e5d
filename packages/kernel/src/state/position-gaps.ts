import { isHex128, isNatural } from '@kimberlite/base';
import type { Plain } from '@kimberlite/language/packed';

/** Positions above `last` and below `next` were skipped by a restore. They may have been issued by another cluster. */
export type Gap = readonly [last: number, next: number];

export interface Restored {
  /**
   * The id of the cluster that the latest restore created. Null if only the arrival of tenants has skipped positions.
   */
  readonly cluster: string | null;
  /** True until that cluster has chosen its first position. */
  readonly isPending: boolean;
  /** One for each restore in this state's history, ascending. An empty one may come first (see `skipPositions`). */
  readonly gaps: readonly Gap[];
}

/**
 * The most gaps that are stored, which bounds the state's header. Beyond it the two oldest gaps merge. That is safe:
 * the valid positions between them are then refused too.
 */
export const gapsMax = 256;

/** Merges the oldest gaps, so that at most `gapsMax` remain. */
export function boundedGaps(gaps: readonly Gap[]): readonly Gap[] {
  const excess = gaps.length - gapsMax;
  const [first, last] = [gaps[0], gaps[excess]];
  return excess > 0 && first && last ? [[first[0], last[1]], ...gaps.slice(excess + 1)] : gaps;
}

export const restoredPlain = ({ cluster, isPending, gaps }: Restored): Plain => [cluster, isPending, ...gaps];

/** The inverse of `restoredPlain` for a state at `position`. Undefined if the value is malformed. */
export function readRestored(value: Plain | undefined, position: number): Restored | undefined {
  if (!Array.isArray(value)) return undefined;
  const [cluster, isPending, ...pairs] = value as readonly Plain[];
  const gaps = readGaps(pairs, position);
  if (!isClusterOrNull(cluster) || typeof isPending !== 'boolean' || gaps === undefined) return undefined;
  return cluster === null && (isPending || gaps.length !== 1) ? undefined : { cluster, isPending, gaps };
}

export const isClusterOrNull = (value: Plain | undefined): value is string | null =>
  value === null || (typeof value === 'string' && isHex128(value));

/** Undefined unless the gaps ascend, and end at or before `position`. */
export function readGaps(pairs: readonly Plain[], position: number): readonly Gap[] | undefined {
  if (pairs.length > gapsMax) return undefined;
  const gaps: Gap[] = [];
  for (const pair of pairs) {
    if (!Array.isArray(pair) || pair.length !== 2) return undefined;
    const [last, next] = pair as readonly Plain[];
    if (!isNatural(last) || !isNatural(next)) return undefined;
    if (last < (gaps.at(-1)?.[1] ?? 0) || next <= last || next > position) return undefined;
    gaps.push([last, next]);
  }
  return gaps;
}

/**
 * The range of positions reserved for one cluster. No cluster uses that many, and thousands of successive restores
 * still fit in a safe integer.
 */
export const positionsOfOneCluster = 2 ** 40;

/**
 * Rounds a position down to a multiple of `positionsOfOneCluster`: the start of the range of the cluster that issued
 * it.
 */
export const foundingPosition = (position: number): number => position - (position % positionsOfOneCluster);
