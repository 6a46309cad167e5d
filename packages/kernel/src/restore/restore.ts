import { assert, isHex128, isNatural } from '@kimberlite/base';
import type { Plain } from '../codec/packed.ts';
import { positionsOfOneCluster, refounded } from '../version-1/restore.ts';
import type { KernelState } from '../state/state.ts';

// Restoring, since protocol version 2. A backup does not know which positions were issued after it, by its own cluster or by
// earlier restores. The new cluster therefore continues at the wall-clock time in microseconds, which rises faster than any
// cluster issues positions. Nodes restore independently, so the time comes from the new cluster's first command.

/** Positions above `last` and below `next` were skipped by a restore. They may have been issued by another cluster. */
export type Gap = readonly [last: number, next: number];

export interface Restored {
  /** The id of the cluster that the latest restore created. Null if only the arrival of tenants has skipped positions. */
  readonly cluster: string | null;
  /** True until that cluster has chosen its first position. */
  readonly isPending: boolean;
  /** One for each restore in this state's history, ascending. An empty one may come first (see `skipPositions`). */
  readonly gaps: readonly Gap[];
}

/** Bounds the state's header. Beyond it the two oldest gaps merge, which only refuses more positions. */
export const gapsMax = 256;
/** Leaves 2^50 positions below the largest safe integer. The clock reaches it in the year 2219. */
export const firstPositionMax = 2 ** 53 - 2 ** 50;
/** Where the clock cannot be the position, it adds 10,000 positions a second. That allows 300 such restores in a chain. */
const fallbackUsPerPosition = 100;

/** Merges the oldest gaps, so that at most `gapsMax` remain. */
export function boundedGaps(gaps: readonly Gap[]): readonly Gap[] {
  const excess = gaps.length - gapsMax;
  const [first, last] = [gaps[0], gaps[excess]];
  return excess > 0 && first && last ? [[first[0], last[1]], ...gaps.slice(excess + 1)] : gaps;
}

/** The state that every node of a restored cluster starts with. */
export const beginRestore = (state: KernelState, cluster: string): KernelState => ({
  ...state,
  restored: { cluster, isPending: true, gaps: state.restored?.gaps ?? [] },
});

function firstPosition(state: KernelState, gaps: readonly Gap[], clockUs: number): number {
  // Without gaps, the backup's cluster owns a fixed range of positions.
  const taken = gaps.length === 0 ? refounded(state).position : state.position;
  if (clockUs > taken && clockUs <= firstPositionMax) return clockUs;
  // This clock is wrong, or an earlier restore's was. Two restores of the backup must still differ.
  const above = taken + positionsOfOneCluster;
  return Math.max(above, Math.min(above + Math.floor(clockUs / fallbackUsPerPosition), firstPositionMax));
}

/** Moves a restored state to its own positions. Only the first call has an effect: two primaries may each propose it. */
export function finishRestore(state: KernelState, clockUs: number): KernelState {
  const { restored } = state;
  if (restored === null || !restored.isPending) return state;
  const position = firstPosition(state, restored.gaps, clockUs);
  assert(Number.isSafeInteger(position), 'positions are safe integers');
  const gaps = boundedGaps([...restored.gaps, [state.position, position]]);
  return { ...state, position, restored: { cluster: restored.cluster, isPending: false, gaps } };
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
