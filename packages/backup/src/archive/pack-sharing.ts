import { packBytesMax } from '../segments/pack-file.ts';
import type { ArchivedBase, Pack } from './catalog.ts';

// Most segments are the same in successive bases, so storing each base in full would waste space. But a shared pack
// also keeps the segments that only older bases need. A new base therefore shares a pack while it needs two thirds of
// it, and otherwise copies its segments out. Pruning then only has to delete whole files.
//
// For example, a base that needs 200 MiB of a pack of 256 MiB shares it. One that needs 100 MiB copies those to a new
// pack.

/**
 * A base keeps using a pack only if it needs this share of it. Its packs then take at most one and a half times its
 * size, and each replaced byte causes at most two to be copied.
 */
const usedShareMin = 2 / 3;
/**
 * If a base would use more small packs than this, it merges them. Without merging, every base would add a small pack
 * that stays until its data is replaced.
 */
const smallPacksMax = 16;
const smallPackBytes = packBytesMax / 32;
/**
 * Every thirty days, a base shares only the packs that it uses in full. Deleted rows could otherwise stay forever in a
 * pack that rarely changes.
 */
const purgeEveryMicros = 30 * 86_400_000_000;

/** The bytes that a base uses in each pack. */
export type PackUsage = ReadonlyMap<Pack, number>;

/** Whether a new base's packs must hold nothing but its own state. */
export const needsPurge = (
  previous: Pick<ArchivedBase, 'segments' | 'timestamp'> | undefined,
  timestamp: number,
  erasureId: string,
): boolean =>
  previous?.segments?.erasureId !== erasureId ||
  Math.floor(timestamp / purgeEveryMicros) !== Math.floor(previous.timestamp / purgeEveryMicros);

/** The packs that a new base does not share. */
export function packsToLeave(usage: PackUsage, purges: boolean): ReadonlySet<Pack> {
  const sparse = [...usage].flatMap(([pack, bytes]) => (bytes < pack.bytes * (purges ? 1 : usedShareMin) ? pack : []));
  const small = [...usage.keys()].filter(({ bytes }) => bytes < smallPackBytes);
  return new Set(small.length > smallPacksMax ? [...sparse, ...small] : sparse);
}
