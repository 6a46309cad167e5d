import { hostname } from 'node:os';
import { CliFailure, fail, onInterrupt } from '@kimberlite/tooling';
import { expectMachineOf } from '../archive/archive.ts';
import { type Catalog, hasCatalog } from '../archive/catalog.ts';
import { claimDirectory } from '../archive/claim-directory.ts';
import { isDiskFull } from '../segments/workspace.ts';
import { needsStore, openDestination } from '../store/destination.ts';
import { keepUnsent, keepUnsentOncePassed, keepUnsentOnceStored } from '../store/keep-unsent.ts';
import type { StoreAccess, StoreSettings } from '../objects/location.ts';
import { failedWith } from '../objects/object-store.ts';
import { openSpool } from '../store/open-spool.ts';
import { archiveIn, removeSpool, setAside } from '../store/spool-files.ts';
import type { Spool } from '../store/spool.ts';
import { follow, type FollowOptions } from './follow.ts';
import { resign } from './hold-lease.ts';
import { ReplacementWatch } from './replacement-watch.ts';
import { Sources } from './sources.ts';
import { type Setback, Standby } from './standby.ts';
import { type BackupOptions, takeBackup, type TakenBackup } from './take-backup.ts';

/**
 * How long a standby waits by default before it replaces a silent archiver. That outlasts a failover of the cluster,
 * and the search for another node after one has gone silent.
 */
export const takeoverMsDefault = 20_000;
/** The longest that a failed archiver waits before it tries to take over again. The wait doubles with each failure. */
const setbackMsMax = 300_000;

/** The options as a caller gives them, before the destination is opened. Here `path` may be an `s3://` URL. */
type Requested<Options> = Omit<Options, 'signal' | 'spool'> &
  StoreSettings &
  Pick<FollowOptions, 'turn'> & { readonly access?: StoreAccess };
type Claimed = Pick<BackupOptions, 'path' | 'spool' | 'signal'>;

/** Where a backup is written. */
interface Target {
  /** The paths to name in the error if a disk fills up. */
  readonly disks: string;
  readonly open: (signal: AbortSignal) => Promise<Claimed>;
  /** Whether enough of the backup has been written for a restore to use it. */
  readonly isUsable: () => boolean;
  readonly release: (error: unknown, signal: AbortSignal) => Promise<void>;
}

async function claimPlain(path: string): Promise<Target> {
  const release = await claimDirectory(path);
  return { disks: path, open: async (signal) => ({ path, signal }), isUsable: () => hasCatalog(path), release };
}

/**
 * Checks the endpoints and the state machine before taking over the store. An archiver with a mistake in them must not
 * displace one that has them right.
 */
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
  const { turn } = options;
  const destination = await openDestination(options.path, access, options, turn !== undefined);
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
        { isFollowing, turn, expect: (catalog, isInUse) => expectCluster(options, catalog, isInUse) },
        signal,
      );
      // Save the unsent ops of earlier spools in the background. That can need a long download, during which the
      // cluster might trim the log that must be fetched.
      if (turn !== undefined) keeping = keepUnsentOncePassed(destination, released.signal).catch(() => {});
      else if (isFollowing) keeping = keepUnsentOnceStored(spool, released.signal, signal);
      return { path, spool, signal };
    },
    isUsable: () => (isFollowing ? hasCatalog(path) : spool?.isEmptied === true),
    async release(error, signal) {
      // Never remove a spool that this process has not opened, because it may hold ops that the store lacks.
      const isSpent = spool !== undefined && (!isFollowing || spool.isEmptied || !hasCatalog(path));
      try {
        released.abort();
        await keeping;
        if (turn !== undefined && spool !== undefined && !failedWith(error, 'TakenOver')) await resign(spool);
        if (isSpent) removeSpool(spoolPath);
        else if (failedWith(error, 'TakenOver', 'SpoolDamaged')) setAside(spoolPath);
        if (turn === undefined) await keepUnsent(destination, signal);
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
  interrupt = new AbortController(),
): Promise<T | null> {
  const { path, access } = options;
  const target = await (needsStore(path, access) ? claimStore(options, access, isFollowing) : claimPlain(path));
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
export function archiveCluster(options: Requested<FollowOptions>): Promise<void> {
  const replacement = new ReplacementWatch(options.path, options.access);
  return replacement.during(async () => {
    await inClaimed(options, true, (claimed) => follow({ ...options, ...claimed, replacement }));
  });
}

export interface TurnOptions {
  readonly access: StoreAccess;
  /** How long the standbys wait for this archiver when it falls silent. @default 20 seconds */
  readonly takeoverMs: number | undefined;
}

/**
 * Like `archiveCluster`, but waits as a standby while another archiver holds the lease. If archiving fails with a
 * `CliFailure`, it becomes a standby again instead of exiting.
 */
export async function archiveInTurns(options: Requested<FollowOptions> & TurnOptions): Promise<void> {
  const {
    path,
    access,
    endpoints,
    onEvent,
    name: holder = hostname(),
    takeoverMs: timeoutMs = takeoverMsDefault,
  } = options;
  const onWriter = (archiver: string | null): void => onEvent({ event: 'standby', archiver });
  const interrupt = new AbortController();
  const { signal } = interrupt;
  const replacement = new ReplacementWatch(path, access);
  const takeTurn = async (setback: Setback | null): Promise<Setback | null> => {
    const destination = await openDestination(path, access, options);
    const standby = new Standby(destination, { endpoints, holder, timeoutMs, onWriter, replacement });
    const turn = await standby.awaitTurn(setback, signal).finally(destination.close);
    const startMs = performance.now();
    try {
      return await inClaimed(
        { ...options, turn },
        true,
        (claimed) => follow({ ...options, ...claimed, turn, replacement }),
        interrupt,
      );
    } catch (error) {
      if (failedWith(error, 'TakenOver', 'Interrupted')) return null;
      if (!(error instanceof CliFailure) || signal.aborted) throw error;
      access.warn(`${error.message}\nStanding by, so that another archiver can take over.`);
      const isRepeated = setback !== null && performance.now() - startMs < setbackMsMax;
      return {
        problem: error.message,
        waitMs: Math.min(isRepeated ? 2 * setback.waitMs : timeoutMs / 2, setbackMsMax),
      };
    }
  };
  const stopListening = onInterrupt(() => interrupt.abort());
  try {
    await replacement.during(async () => {
      for (let setback: Setback | null = null; !signal.aborted;) setback = await takeTurn(setback);
    });
  } catch (error) {
    if (!signal.aborted || (error as Error).name !== 'AbortError') throw error;
  } finally {
    stopListening();
  }
}
