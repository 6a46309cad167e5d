// An archiver that shares a disk with a node must not fill it, for example while its object store is unreachable. It
// leaves 4 GiB to the node, except for a small allowance.
//
// With 10 GiB free, it may thus take 6 GiB. With 2 GiB free, it may take 256 MiB.

import { statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatSize } from '@kimberlite/base/internal';
import { fail } from '@kimberlite/tooling';
import type { Destination } from './destination.ts';
import { firstOf } from './tasks.ts';

/**
 * The free space that is left to a node on the same disk. A node begins to refuse writes when a little over 1 GiB is
 * free.
 */
const reserveBytes = 4 * 2 ** 30;
/**
 * Even within `reserveBytes`, the archiver may take this share of the free space, up to `bytesMax`, so that a small
 * database on a small disk is still archived.
 */
const allowance = { share: 1 / 4, bytesMax: 256 * 2 ** 20 } as const;
const pollMs = 250;

type Disk = Pick<Destination, 'spoolPath' | 'sharesDisk'>;

function freeBytesAt(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

/** The part of a disk's free space that an archiver with `--standby` may take. */
const shareOf = (freeBytes: number): number =>
  Math.max(freeBytes - reserveBytes, Math.min(allowance.bytesMax, allowance.share * freeBytes));

/** The least free space of which such an archiver may take `bytes`. */
export const freeBytesFor = (bytes: number): number =>
  bytes <= allowance.bytesMax ? bytes / allowance.share : bytes + reserveBytes;

/** The part of the free space that the archiver may take. */
export function usableBytes({ spoolPath, sharesDisk }: Disk, freeBytes = freeBytesAt(spoolPath)): number {
  return sharesDisk ? shareOf(freeBytes) : freeBytes;
}

/** Runs `work`, but stops it and throws `DiskLow` once the usable space of a shared disk is gone. */
export function withinDiskShare<T>(
  disk: Disk | undefined,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (disk?.sharesDisk !== true) return work(signal);
  const freeBytes = freeBytesAt(disk.spoolPath);
  const shareBytes = usableBytes(disk, freeBytes);
  const watch = async (stop: AbortSignal): Promise<never> => {
    while (freeBytes - freeBytesAt(disk.spoolPath) <= shareBytes) await sleep(pollMs, undefined, { signal: stop });
    const problem = `It needs more than the ${formatSize(shareBytes, { round: 'down' })} that ${disk.spoolPath} can spare beside a node.`;
    throw fail('DiskLow', problem, 'Free space, or enlarge the disk.');
  };
  return firstOf(signal, [work, watch]);
}

/**
 * Runs `fetch`. On a disk shared with a node, it pauses while the log that awaits upload exceeds `usableBytes`. The
 * nodes hold the later log meanwhile.
 */
export async function whileDiskAllows(
  disk: Disk | undefined,
  unsentBytes: () => number,
  signal: AbortSignal,
  fetch: (signal: AbortSignal) => Promise<never>,
): Promise<never> {
  if (disk?.sharesDisk !== true) return fetch(signal);
  const isCrowded = (): boolean => unsentBytes() > usableBytes(disk);
  const untilCrowded = async (stop: AbortSignal): Promise<void> => {
    while (!isCrowded()) await sleep(pollMs, undefined, { signal: stop });
  };
  for (;;) {
    await firstOf(signal, [fetch, untilCrowded]);
    while (isCrowded()) await sleep(pollMs, undefined, { signal });
  }
}
