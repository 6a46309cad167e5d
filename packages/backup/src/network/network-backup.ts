import { fail, onInterrupt } from '@kimberlite/tooling';
import { claimDirectory } from '../archive/archive-writer.ts';
import { hasCatalog } from '../archive/catalog.ts';
import { follow, type FollowOptions } from './follow.ts';
import { type BackupOptions, takeBackup, type TakenBackup } from './take-backup.ts';

function diskFull(path: string): Error {
  const fix = hasCatalog(path)
    ? 'The archive is intact. Free space or shorten --retain, and start again before the cluster trims its log.'
    : 'Free space and start again.';
  return fail('DiskFull', `There is no space left for ${path}.`, fix);
}

type WithoutSignal<Options> = Omit<Options, 'signal'>;

/** Runs `work` in a locked archive directory. Returns null if a signal stopped it and the archive is usable. */
async function inClaimed<T>(path: string, work: (signal: AbortSignal) => Promise<T>): Promise<T | null> {
  const release = await claimDirectory(path);
  const interrupt = new AbortController();
  const stopListening = onInterrupt(() => interrupt.abort());
  try {
    return await work(interrupt.signal);
  } catch (error) {
    const { code, name } = error as NodeJS.ErrnoException;
    if (code === 'ENOSPC' || code === 'EDQUOT' || code === 'EFBIG') throw diskFull(path);
    if (name !== 'AbortError') throw error;
    if (!hasCatalog(path)) throw fail('Interrupted', 'Interrupted before the backup was complete. Nothing was kept.');
    return null;
  } finally {
    stopListening();
    await release();
  }
}

/** Fetches one verified backup from a cluster. Returns null if SIGINT or SIGTERM came after it was already usable. */
export const backUpCluster = (options: WithoutSignal<BackupOptions>): Promise<TakenBackup | null> =>
  inClaimed(options.path, (signal) => takeBackup({ signal, ...options }));

/** Archives a cluster's log until SIGINT or SIGTERM. */
export async function archiveCluster(options: WithoutSignal<FollowOptions>): Promise<void> {
  await inClaimed(options.path, (signal) => follow({ signal, ...options }));
}
