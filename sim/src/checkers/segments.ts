import type { Checksum } from '@kimberlite/base';
import { geometry } from '../environment/format-machines.ts';
import { isPack } from '../environment/stored-packs.ts';
import type { Checker, Fail, World } from './checker.ts';
import { checkpointFileOf, isCheckpointDurable, rootIn } from './checkpoints.ts';

/**
 * The most disk space that packs may use, from docs/internals/storage.md: 1.5 times the needed bytes plus a quarter of
 * a pack, and 1/16 more for growth until the next round of reclaiming.
 */
const packsBytesMax = (neededBytes: number): number => ((1.5 * neededBytes + geometry.segmentBytes / 16) * 17) / 16;
/**
 * The most bytes that storing a segment adds: its frame, its index entry, and a pack's trailer if the segment is alone
 * in its pack.
 */
const overheadBytes = 60;
/**
 * How many recent superblocks' checkpoints count as needed, because the last round of reclaiming may have seen any of
 * them. Space is not checked until a boot has had this many, because no round runs right after a boot.
 */
const recentMax = 4;

/**
 * Every segment of a checkpoint that the superblock names is durable, unless a fault took it. In the end, the packs are
 * within their bound.
 */
export function segments(world: World, fail: Fail): Checker {
  /** By replica and newest checkpoint in this boot: the roots of the checkpoint files at that time. */
  const kept: Map<number, readonly Checksum[]>[] = [];

  const rootsOn = (replica: number): Checksum[] =>
    world
      .storage(replica)
      .fileNames()
      .flatMap((file) => (file.endsWith('.ckp') && rootIn(world, replica, file)) || []);

  const neededBytes = (roots: readonly Checksum[]): number => {
    const names = new Set(roots.flatMap((root) => [...world.archive.namesUnder(root)]));
    return [...names].reduce((sum, name) => sum + world.archive.read(name).length + overheadBytes, 0);
  };

  const checkSpace = (replica: number, copies: number): void => {
    const recent = [...(kept[replica]?.values() ?? [])].slice(-recentMax);
    if (recent.length < recentMax) return;
    const bytesMax = packsBytesMax(copies * Math.max(...[...recent, rootsOn(replica)].map(neededBytes)));
    // Do not count damaged packs. Such a pack stays until the scrubber has had its segments fetched again, and the run
    // may end before that.
    const files = world.packs(replica).undamagedFiles;
    const sizeBytes = files.reduce((sum, file) => sum + world.storage(replica).sizeOf(file), 0);
    if (sizeBytes > bytesMax)
      fail(
        'segments',
        `replica ${replica} ends with ${sizeBytes} bytes of packs, above the bound of ${Math.floor(bytesMax)}`,
      );
  };

  const checkDurable = (replica: number, removed?: string): void => {
    if (world.archive.isEmpty) return;
    const packs = world.packs(replica);
    const durable = packs.durableNames(removed);
    for (const checkpoint of world.superblock(replica).checkpoints) {
      const { op } = checkpoint;
      const root = rootIn(world, replica, checkpointFileOf(op));
      for (const name of root === null ? [] : world.archive.namesUnder(root)) {
        if (durable.has(name) || packs.mayLack(name)) continue;
        // Skip a checkpoint whose file no longer matches the superblock. State sync replaces a diverged checkpoint's
        // file with another of that op, and updates the superblock only later.
        if (!isCheckpointDurable(world.storage(replica), checkpoint, world.hasher)) break;
        const when = removed === undefined ? '' : ` once it removes ${removed}`;
        return fail(
          'segments',
          `replica ${replica} lacks a durable segment ${name} of its checkpoint at op ${op}${when}`,
        );
      }
    }
  };
  return {
    name: 'segments',
    booted: (replica) => void (kept[replica] = new Map()),
    superblockSynced: (replica, { checkpoint }) => {
      if (kept[replica]?.has(checkpoint) === false) kept[replica].set(checkpoint, rootsOn(replica));
      checkDurable(replica);
    },
    ended: ({ replicas }) => {
      // Allow two copies of each segment if the replica is a sole voter, or may have been one in an earlier epoch. A
      // sole voter stores each segment twice.
      for (const { self, group } of replicas) checkSpace(self, group.voters.length === 1 || group.epoch > 0 ? 2 : 1);
    },
    removed: (replica, file) => isPack(file) && checkDurable(replica, file),
  };
}
