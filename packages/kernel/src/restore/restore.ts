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
  /** The id of the cluster that the latest restore created. Cursors are bound to it. */
  readonly cluster: string;
  /** True until that cluster has chosen its first position. */
  readonly isPending: boolean;
  /** One for each restore in this state's history, ascending. */
  readonly gaps: readonly Gap[];
}

/** Bounds the state's header. Beyond it the two oldest gaps merge, which only refuses more positions. */
export const gapsMax = 256;
/** Leaves 2^50 positions below the largest safe integer. The clock reaches it in the year 2219. */
const firstPositionMax = 2 ** 53 - 2 ** 50;
/** Where the clock cannot be the position, it adds 10,000 positions a second. That allows 300 such restores in a chain. */
const fallbackUsPerPosition = 100;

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
  const gaps: Gap[] = [...restored.gaps, [state.position, position]];
  const [first, second] = gaps;
  if (gaps.length > gapsMax && first && second) gaps.splice(0, 2, [first[0], second[1]]);
  return { ...state, position, restored: { cluster: restored.cluster, isPending: false, gaps } };
}

export const restoredPlain = ({ cluster, isPending, gaps }: Restored): Plain => [cluster, isPending, ...gaps];

/** The inverse of `restoredPlain` for a state at `position`. Undefined if the value is malformed. */
export function readRestored(value: Plain | undefined, position: number): Restored | undefined {
  if (!Array.isArray(value)) return undefined;
  const [cluster, isPending, ...pairs] = value as readonly Plain[];
  if (typeof cluster !== 'string' || !isHex128(cluster) || typeof isPending !== 'boolean') return undefined;
  if (pairs.length > gapsMax) return undefined;
  const gaps: Gap[] = [];
  for (const pair of pairs) {
    if (!Array.isArray(pair) || pair.length !== 2) return undefined;
    const [last, next] = pair as readonly Plain[];
    if (!isNatural(last) || !isNatural(next)) return undefined;
    if (last < (gaps.at(-1)?.[1] ?? 0) || next <= last || next > position) return undefined;
    gaps.push([last, next]);
  }
  return { cluster, isPending, gaps };
}
