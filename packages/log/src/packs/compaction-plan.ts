// Segments that are no longer needed ("dead") lie in packs among needed ones. Freeing them means copying the rest of
// the pack, so some waste is tolerated. The packs with the smallest needed share are chosen first, until the total is
// within the goal's bound.
//
// For example, if 10 GiB are needed and the packs take 18 GiB, the goal `space` copies the sparsest until they take
// about 15 GiB.

import { packEntriesMax } from '../format/pack-file.ts';
import type { Pack } from './pack.ts';

/**
 * What a round of reclaiming achieves. Of two requested goals, the later in this list is pursued.
 * `merge`: join small packs, and drop nothing.
 * `repair`: rewrite damaged packs and add missing copies.
 * `space`: keep the bound on disk space. `tight`: copy much more to free a little. `erase`: leave no unneeded byte.
 */
export const goals = ['merge', 'repair', 'space', 'tight', 'erase'] as const;
export type Goal = (typeof goals)[number];

/** Bytes of packs per needed byte, above which the sparsest packs are copied. A lower bound costs more copying. */
const bytesPerLiveByteMax = { space: 1.5, tight: 1.125, erase: 1 };
/**
 * Dead bytes may take at most this share of the disk space that the needed bytes leave. The bound of `tight` alone is
 * not enough, because an eighth of a large state could fill that space.
 */
const deadShareMax = 1 / 4;
/**
 * Small packs are merged once there are more than this, because each pack takes three disk calls when the node starts.
 */
const smallPacksMax = 16;

export const isSmall = (pack: Pack, packBytes: number): boolean =>
  !pack.isDamaged && pack.sizeBytes < packBytes / 4 && pack.count < packEntriesMax / 4;

export function packsToMerge(packs: readonly Pack[], packBytes: number): Pack[] {
  const small = packs.filter((pack) => isSmall(pack, packBytes));
  return small.length > smallPacksMax ? small : [];
}

type LiveBytes = (pack: Pack) => number;

const sum = (packs: readonly Pack[], bytesOf: LiveBytes): number => packs.reduce((all, pack) => all + bytesOf(pack), 0);

/** The packs to remove once their needed segments have been copied. */
export function choosePacks(
  packs: readonly Pack[],
  liveBytes: LiveBytes,
  goal: Goal,
  packBytes: number,
  freeBytes = Infinity,
): Pack[] {
  if (goal === 'merge') return packsToMerge(packs, packBytes);
  if (goal === 'repair') return packs.filter(({ isDamaged }) => isDamaged);
  const share = (pack: Pack): number => (pack.isDamaged ? 0 : liveBytes(pack) / pack.sizeBytes);
  const neededBytes = sum(packs, liveBytes);
  let sizeBytes = sum(packs, (pack) => pack.sizeBytes);
  const bytesMax = Math.min(
    // The goal `space` allows a quarter of a pack more, or a small state would be copied after nearly every checkpoint.
    neededBytes * bytesPerLiveByteMax[goal] + (goal === 'space' ? packBytes / 4 : 0),
    neededBytes + (sizeBytes - neededBytes + freeBytes) * deadShareMax,
  );
  const chosen: Pack[] = [];
  const others: Pack[] = [];
  for (const pack of packs.toSorted((a, b) => share(a) - share(b))) {
    if (share(pack) === 0 || sizeBytes > bytesMax) {
      chosen.push(pack);
      sizeBytes -= pack.sizeBytes - liveBytes(pack);
    } else others.push(pack);
  }
  return [...chosen, ...packsToMerge(others, packBytes)];
}

/**
 * Groups packs whose needed segments fit `bytesMax` together. The cheapest come first, and free space for the others.
 */
export function groupPacks(packs: readonly Pack[], liveBytes: LiveBytes, bytesMax: number): Pack[][] {
  const groups: Pack[][] = [];
  let groupBytes = Infinity;
  for (const pack of packs.toSorted((a, b) => liveBytes(a) - liveBytes(b))) {
    const bytes = liveBytes(pack);
    if (groupBytes + bytes > bytesMax || (groupBytes === 0 && bytes > 0)) {
      groups.push([]);
      groupBytes = 0;
    }
    groups.at(-1)?.push(pack);
    groupBytes += bytes;
  }
  return groups;
}
