import { gapRows, type GapRow, type RangeRow, rangeRows, timeText } from './archive/archive.ts';
import { type Catalog, lastLog, lastRange } from './archive/catalog.ts';
import { basesFor, expectTarget } from './archive/replay-archive.ts';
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
  /** When the cluster ordered the archive's last op, in ISO 8601. */
  readonly lastWrite: string;
  /** The sizes of the base from which a restore to this target starts, and of the log files that it replays. */
  readonly bytesFor: (until: ReplayOptions['until']) => { readonly base: number; readonly log: number };
  /**
   * A value that keeps changing while an archiver works. Null once the archiver has stopped, or about a minute after it
   * has died.
   */
  readonly pulse: string | null;
  /** Throws as a restore would if the catalog rules this target out. */
  readonly expectTarget: (until: ReplayOptions['until']) => void;
}

function bytesFor({ ranges }: Catalog, until: ReplayOptions['until']): ReturnType<FoundArchive['bytesFor']> {
  const range = ranges.findLast((each) => basesFor(each, until).length > 0);
  const [base] = range === undefined ? [] : basesFor(range, until);
  if (range === undefined || base === undefined) return { base: 0, log: 0 };
  const beginsLater = (i: number): boolean =>
    until?.type === 'position'
      ? (range.logs[i - 1]?.state?.position ?? 0) >= until.position
      : (range.logs[i]?.after.timestamp ?? 0) > (until?.timestamp ?? Infinity);
  const logs = range.logs.filter(({ end }, i) => end.op > base.op && !beginsLater(i));
  return {
    base: (base.checkpoint?.contentBytes ?? 0) + (base.segments?.bytes ?? 0),
    log: logs.reduce((sum, { bytes }) => sum + bytes, 0),
  };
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
          lastWrite: timeText(lastLog(lastRange(catalog)).end.timestamp),
          bytesFor: (until) => bytesFor(catalog, until),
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
