import { setTimeout as sleep } from 'node:timers/promises';
import { type CliFailure, fail } from '@kimberlite/tooling';
import type { Catalog } from '../archive/catalog.ts';
import { firstOf } from './tasks.ts';
import type { Destination } from './destination.ts';
import { failedWith } from '../objects/object-store.ts';
import { isStillAbandoned, type Turn } from './lease.ts';
import { findStored } from './rebuild-catalog.ts';
import { continuesStored, findSpool, type FoundSpool, resetSpool } from './spool-files.ts';
import { type Claimed, Spool, spoolDamaged } from './spool.ts';
import { randomName, StoreWriter, takenOver } from './store-writer.ts';
import { type Head, isActive, readHead } from './stored-catalog.ts';
import { storedFiles } from './stored-files.ts';

/** How long an archiver that has a spool waits for the store before it fetches the log without it. */
const startWaitMs = 2000;

export interface SpoolOptions {
  /**
   * Whether this is a continuous archiver (`--follow`), which extends the store's existing archive and waits out the
   * store's outages.
   */
  readonly isFollowing: boolean;
  /**
   * The lease that a standby is taking over. If it is set, opening fails instead of displacing a writer that is still
   * active.
   */
  readonly turn?: Turn | undefined;
  /**
   * Receives the stored archive, if any, before its writer is fenced. It may throw to refuse it. `isInUse` means that
   * an archiver with another spool has written to it recently.
   */
  readonly expect: (catalog: Catalog | null, isInUse: boolean) => Promise<void>;
}

export const backupExists = (location: string, head: Head): CliFailure =>
  fail(
    'BackupExists',
    `${location} already holds a backup.`,
    `Choose another location${head.content?.type === 'archive' ? ', or extend it with --follow' : ''}.`,
  );

/** Takes the store over, and continues the local spool only if no other writer has come in between. */
async function takeOver(
  destination: Destination,
  { isFollowing, turn, expect }: SpoolOptions,
  { writer, found }: { readonly writer: string; readonly found: FoundSpool | null },
  signal: AbortSignal,
): Promise<Claimed> {
  const { store, spoolPath } = destination;
  const accept = (previous: Head | null): string => {
    if (previous?.content && !(isFollowing && previous.content.type === 'archive'))
      throw backupExists(store.location, previous);
    if (turn !== undefined && !isStillAbandoned(previous, turn)) throw takenOver(store.location);
    return found !== null && previous?.spool === found.id ? found.id : randomName();
  };
  const before = await findStored(store, signal);
  accept(before?.head ?? null);
  await expect(before?.catalog ?? null, before !== null && before.head.spool !== found?.id && isActive(before.head));
  const lease = turn && { holder: turn.holder, timeoutMs: turn.timeoutMs, beat: 0 };
  const claimed = await StoreWriter.claim(store, { writer, accept, lease }, signal);
  const { stored } = claimed;
  if (before?.rebuilt) destination.warn(before.rebuilt.warning);
  if (stored.head.spool === found?.id && continuesStored(spoolPath, found.catalog, stored)) return claimed;
  await resetSpool(destination, stored, storedFiles(store, stored.files, signal));
  return claimed;
}

/** Claims the store for a spool that is already being extended. */
async function rejoin(destination: Destination, writer: string, signal: AbortSignal): Promise<Claimed> {
  const { store, spoolPath } = destination;
  const found = await findSpool(destination);
  if (found === null) throw spoolDamaged(spoolPath, 'files are missing');
  const accept = (previous: Head | null): string => {
    if (previous?.spool !== found.id) throw takenOver(store.location);
    return found.id;
  };
  const claimed = await StoreWriter.claim(store, { writer, accept }, signal);
  const current = await findSpool(destination);
  if (current !== null && continuesStored(spoolPath, current.catalog, claimed.stored)) return claimed;
  throw spoolDamaged(spoolPath, 'it does not continue the stored archive');
}

const answersSoon = ({ store }: Destination, signal: AbortSignal): Promise<boolean> =>
  firstOf(signal, [
    (stop) => readHead(store, stop).then(() => true),
    (stop) => sleep(startWaitMs, false, { signal: stop }),
  ]);

/** Prepares the local archive through which a backup reaches its store. */
export async function openSpool(destination: Destination, options: SpoolOptions, signal: AbortSignal): Promise<Spool> {
  const { isFollowing } = options;
  const waitsForStore = isFollowing && options.turn === undefined;
  const writer = randomName();
  for (;;) {
    const found = isFollowing ? await findSpool(destination) : null;
    if (found !== null && waitsForStore && !(await answersSoon(destination, signal)))
      return new Spool(destination, (stop) => rejoin(destination, writer, stop), isFollowing);
    try {
      const claimed = await takeOver(destination, options, { writer, found }, signal);
      return new Spool(destination, async () => claimed, isFollowing);
    } catch (error) {
      if (!waitsForStore || !failedWith(error, 'StoreUnavailable')) throw error;
    }
  }
}
