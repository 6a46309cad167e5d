import { rmSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { formatSize } from '@kimberlite/base/internal';
import { ArchiveDamage, type ArchiveFiles, checkPack } from '../archive/archive-files.ts';
import { type BaseSegments, type Catalog, type Pack, packFileName } from '../archive/catalog.ts';
import { UnreadableObject } from '../objects/object-store.ts';
import { usableBytes } from './disk-share.ts';
import type { Spool } from './spool.ts';

// A spool keeps a copy of the newest base's packs, because the next base reads the shared ones to verify its state.

/**
 * How often a stored pack is read back and checked, because all later bases may depend on it. The modification time of
 * its local copy records the last check.
 */
const checkEveryMs = 7 * 86_400_000;
/**
 * The spool needs space for a new base of this many times the last one's size, since it may have grown and may share no
 * pack.
 */
const growthMax = 1.25;

async function isIntact(files: ArchiveFiles, pack: Pack): Promise<boolean> {
  try {
    await checkPack(files, pack);
    return true;
  } catch (error) {
    if (error instanceof ArchiveDamage) return false;
    throw error;
  }
}

async function reconcile(
  spool: Spool,
  stored: ArchiveFiles,
  pack: Pack,
  signal: AbortSignal,
  isSuspect: boolean,
): Promise<void> {
  signal.throwIfAborted();
  const { local, destination } = spool;
  const file = packFileName(pack);
  if (!(await isIntact(local, pack))) {
    return local.write(file, stored.read(file, 0)).catch((error: unknown) => {
      // An unreadable object is reported later, when the pack is opened.
      if (!(error instanceof UnreadableObject)) throw error;
    });
  }
  const path = join(spool.path, file);
  const isDue = isSuspect || Math.abs(Date.now() - statSync(path).mtimeMs) >= checkEveryMs;
  if (isDue ? await isIntact(stored, pack) : (await stored.size(file)) === pack.bytes) {
    if (isDue) utimesSync(path, new Date(), new Date());
    return;
  }
  destination.warn(`${file} is missing or damaged in ${destination.store.location}. Uploading it again.`);
  await spool.storeAhead([file], signal);
}

/**
 * Downloads the packs that the spool lacks, and uploads those that the store has lost. With `isSuspect`, every stored
 * pack is read back and checked, even if it was checked recently.
 */
export async function reconcilePacks(
  spool: Spool,
  packs: readonly Pack[],
  signal: AbortSignal,
  isSuspect = false,
): Promise<void> {
  const stored = await spool.storedFiles(signal);
  for (const pack of packs) await reconcile(spool, stored, pack, signal, isSuspect);
}

/** Whether the spool can hold this base's packs and a new base. Warns if it cannot. */
export async function hasSpaceToShare(spool: Spool, { bytes, packs }: BaseSegments): Promise<boolean> {
  let lackingBytes = bytes * growthMax - usableBytes({ ...spool.destination, spoolPath: spool.path });
  for (const pack of packs) lackingBytes += pack.bytes - ((await spool.local.size(packFileName(pack))) ?? 0);
  if (lackingBytes <= 0) return true;
  const fix = `Free ${formatSize(lackingBytes)} there, or choose another --spool-dir.`;
  spool.destination.warn(`${spool.path} has no space for two bases, so the new one is transferred in full. ${fix}`);
  return false;
}

/** Frees the space of packs that the next base will not share. */
export async function dropPacks(
  spool: Spool,
  catalog: Catalog,
  packs: readonly Pack[],
  signal: AbortSignal,
): Promise<void> {
  await spool.ship(catalog, signal);
  for (const pack of packs) rmSync(join(spool.path, packFileName(pack)), { force: true });
}
