import { gapRows, type GapRow, type RangeRow, rangeRows } from './archive/archive.ts';
import { expectTarget } from './archive/replay-archive.ts';
import type { ReplayOptions } from './directory/replay-directory.ts';
import { openStore, type StoreAccess } from './objects/location.ts';
import { failedWith } from './objects/object-store.ts';
import { clustersIn, withStored } from './open-backup.ts';

/** What an archive's catalog says. Its files are not checked. */
export interface FoundArchive {
  readonly location: string;
  readonly cluster: string;
  /** The archive's ranges, of which there is at least one. */
  readonly ranges: readonly RangeRow[];
  readonly gaps: readonly GapRow[];
  /**
   * A value that keeps changing while an archiver works. Null once the archiver has stopped, or about a minute after it
   * has died.
   */
  readonly pulse: string | null;
  /** Throws as a restore would if the catalog rules this target out. */
  readonly expectTarget: (until: ReplayOptions['until']) => void;
}

/**
 * Reads the catalog at a location. Returns null if there is no archive that can be restored yet. If `access` has
 * encryption keys, finding an unencrypted archive is an error.
 */
export async function findArchive(location: string, access: StoreAccess): Promise<FoundArchive | null> {
  try {
    return await withStored<FoundArchive | null>(location, access, {
      directory: async () => null,
      async archive(open) {
        const archive = await open();
        const { catalog } = archive;
        const [ranges, gaps] = [rangeRows(catalog), gapRows(catalog)];
        if (ranges.length === 0) return null;
        const pulse = (await archive.isRunning()) ? (archive.pulse ?? null) : null;
        const { cluster } = catalog.origin;
        return {
          location,
          cluster,
          ranges,
          gaps,
          pulse,
          expectTarget: (until) => void expectTarget(archive, until),
        };
      },
    });
  } catch (error) {
    if (failedWith(error, 'NoSuchBackup', 'BackupIncomplete')) return null;
    throw error;
  }
}

/** The ids of the clusters that have a prefix directly below `location`. */
export async function clustersBelow(location: string, access: StoreAccess): Promise<readonly string[]> {
  const store = await openStore(location, access);
  try {
    return await clustersIn(store);
  } finally {
    store.close();
  }
}
