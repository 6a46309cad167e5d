import { fail, onInterrupt } from '@kimberlite/tooling';
import { expectMachineOf } from '../archive/archive.ts';
import { type Catalog, hasCatalog } from '../archive/catalog.ts';
import { claimDirectory } from '../archive/claim-directory.ts';
import { isDiskFull } from '../segments/workspace.ts';
import { needsStore, openDestination } from '../store/destination.ts';
import { keepUnsent, keepUnsentOnceStored } from '../store/keep-unsent.ts';
import type { StoreAccess, StoreSettings } from '../objects/location.ts';
import { failedWith } from '../objects/object-store.ts';
import { openSpool } from '../store/open-spool.ts';
import { archiveIn, removeSpool, setAside } from '../store/spool-files.ts';
import type { Spool } from '../store/spool.ts';
import { follow, type FollowOptions } from './follow.ts';
import { Sources } from './sources.ts';
import { type BackupOptions, takeBackup, type TakenBackup } from './take-backup.ts';

/** `path` may be an `s3://` URL. */
type Requested<Options> = Omit<Options, 'signal' | 'spool'> & StoreSettings & { readonly access?: StoreAccess };
type Claimed = Pick<BackupOptions, 'path' | 'spool' | 'signal'>;

/** Where a backup is written. */
interface Target {
  /** Names the disks that can fill. */
  readonly disks: string;
  readonly open: (signal: AbortSignal) => Promise<Claimed>;
  /** Whether a restore could use it. */
  readonly isUsable: () => boolean;
  readonly release: (error: unknown, signal: AbortSignal) => Promise<void>;
}

async function claimPlain(path: string): Promise<Target> {
  const release = await claimDirectory(path);
  return { disks: path, open: async (signal) => ({ path, signal }), isUsable: () => hasCatalog(path), release };
}

/** A mistake in the endpoints or the machine must not fence the archiver that has them right. */
async function expectCluster(
  { path, endpoints, machine }: Requested<BackupOptions>,
  catalog: Catalog | null,
  isInUse: boolean,
) {
  const archived = catalog && { cluster: catalog.origin.cluster, op: 0 };
  const sources = new Sources({ endpoints, archived: () => archived, onStuck: () => {} });
  if (catalog === null) return sources.connect();
  expectMachineOf(path, catalog.origin, machine);
  await (isInUse ? sources.connect() : sources.refresh());
}

async function claimStore(
  options: Requested<BackupOptions>,
  access: StoreAccess,
  isFollowing: boolean,
): Promise<Target> {
  const destination = await openDestination(options.path, access, options);
  const { spoolPath } = destination;
  const path = archiveIn(spoolPath);
  let spool: Spool | undefined;
  const released = new AbortController();
  let keeping: Promise<void> | undefined;
  return {
    disks: `${options.path} or its spool, ${spoolPath}`,
    async open(signal) {
      spool = await openSpool(
        destination,
        { isFollowing, expect: (catalog, isInUse) => expectCluster(options, catalog, isInUse) },
        signal,
      );
      // Not awaited, because the cluster may trim its log during a long download.
      if (isFollowing) keeping = keepUnsentOnceStored(spool, released.signal, signal);
      return { path, spool, signal };
    },
    isUsable: () => (isFollowing ? hasCatalog(path) : spool?.isEmptied === true),
    async release(error, signal) {
      // A spool that this process has not opened may hold ops that the store lacks.
      const isSpent = spool !== undefined && (!isFollowing || spool.isEmptied || !hasCatalog(path));
      try {
        released.abort();
        await keeping;
        if (isSpent) removeSpool(spoolPath);
        else if (failedWith(error, 'TakenOver', 'SpoolDamaged')) setAside(spoolPath);
        await keepUnsent(destination, signal);
      } finally {
        await destination.close();
      }
    },
  };
}

function diskFull({ disks, isUsable }: Target): Error {
  const fix = isUsable()
    ? 'The archive is intact. Free space or shorten --retain, and start again before the cluster trims its log.'
    : 'Free space and start again.';
  return fail('DiskFull', `There is no space left for ${disks}.`, fix);
}

/** Runs `work` in a locked archive directory. Returns null if a signal stopped it and the archive is usable. */
async function inClaimed<T>(
  options: Requested<BackupOptions>,
  isFollowing: boolean,
  work: (claimed: Claimed) => Promise<T>,
): Promise<T | null> {
  const { path, access } = options;
  const target = await (needsStore(path, access) ? claimStore(options, access, isFollowing) : claimPlain(path));
  const interrupt = new AbortController();
  const stopListening = onInterrupt(() => interrupt.abort());
  let failure: unknown;
  try {
    return await work(await target.open(interrupt.signal));
  } catch (error) {
    failure = error;
    if (isDiskFull(error)) throw diskFull(target);
    if ((error as Error).name !== 'AbortError') throw error;
    if (!target.isUsable()) throw fail('Interrupted', 'Interrupted before the backup was complete. Nothing was kept.');
    return null;
  } finally {
    await target.release(failure, interrupt.signal).finally(stopListening);
  }
}

/** Fetches one verified backup from a cluster. Returns null if SIGINT or SIGTERM came after it was already usable. */
export const backUpCluster = (options: Requested<BackupOptions>): Promise<TakenBackup | null> =>
  inClaimed(options, false, (claimed) => takeBackup({ ...options, ...claimed }));

/** Archives a cluster's log until SIGINT or SIGTERM. */
export async function archiveCluster(options: Requested<FollowOptions>): Promise<void> {
  await inClaimed(options, true, (claimed) => follow({ ...options, ...claimed }));
}
