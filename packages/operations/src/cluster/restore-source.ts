import { tmpdir } from 'node:os';
import {
  clustersBelow,
  findArchive,
  type FoundArchive,
  parseS3Url,
  readKeyFile,
  type RestoreOptions,
  s3Url,
  type StoreAccess,
} from '@kimberlite/backup';
import { fail, reportOf } from '@kimberlite/tooling';
import type { Messages } from '../messages.ts';
import { type ArchiveAccess, archiveLocation } from './archive-access.ts';

// Chooses the archive to restore. Each restore starts a cluster with a new id and a new archive, and the operator's
// copy of the cluster's directory may predate that. So the newest archive is found by listing the bucket. An archive
// that the directory's backup key decrypts belongs to this cluster, an ancestor or a successor.

export type Until = RestoreOptions['until'];

export async function storeAccessOf({ env, keyFile }: ArchiveAccess, { warn }: Messages): Promise<StoreAccess> {
  const keys = await readKeyFile(keyFile);
  return { env, keys, usesMetadata: false, spoolDir: tmpdir(), warn: (text) => warn(`warning: ${text}`) };
}

/** The archives of the cluster, of its ancestors and of its successors. */
export async function archivesOfLine(
  to: string,
  clusterId: string,
  access: StoreAccess,
): Promise<readonly FoundArchive[]> {
  const archives: FoundArchive[] = [];
  let wrongKey: unknown;
  for (const id of await clustersBelow(to, access)) {
    try {
      const archive = await findArchive(archiveLocation(to, id), access);
      if (archive !== null) archives.push(archive);
    } catch (error) {
      if (id === clusterId || !['WrongKey', 'NotEncrypted'].includes(reportOf(error).code)) throw error;
      wrongKey = error;
    }
  }
  if (archives.length > 0) return archives;
  const fix = 'Check `backup` in cluster.yaml, or name another archive with --from.';
  throw wrongKey ?? fail('NoSuchBackup', `${to} holds no archive of this cluster.`, fix);
}

export const endOf = ({ ranges }: Pick<FoundArchive, 'ranges'>): string => ranges.at(-1)?.to ?? '';

/**
 * An archive's last position, for finding the newest archive. A restored cluster takes its positions from the clock, so
 * they stay ahead even if the old cluster runs again. Comparing timestamps would then pick the old cluster.
 */
const lastPositionOf = ({ ranges }: Pick<FoundArchive, 'ranges'>): number => ranges.at(-1)?.lastPosition ?? 0;

/**
 * Picks the archive that covers `until`, the time or position to restore, or the newest archive if `until` is not
 * given. If none covers it, returns the nearest archive, so that the error can say what is available.
 */
export function chooseArchive<Archive extends Pick<FoundArchive, 'ranges'>>(
  archives: readonly Archive[],
  until: Until,
): Archive {
  const oldestFirst = archives.toSorted((a, b) => lastPositionOf(a) - lastPositionOf(b));
  if (until === undefined) return oldestFirst.at(-1) as Archive;
  const target = until.type === 'position' ? until.position : Math.floor(until.timestamp / 1000);
  const spanOf = (archive: Archive): readonly [number, number] => {
    const { firstPosition = 0, from = null } = archive.ranges[0] ?? {};
    if (until.type === 'position') return [firstPosition, lastPositionOf(archive)];
    return [from === null ? 0 : Date.parse(from), Date.parse(endOf(archive))];
  };
  const begun = oldestFirst.filter((archive) => spanOf(archive)[0] <= target);
  // Prefer the oldest archive that covers the target. A restored cluster's archive can begin at the point that it was
  // restored to, although the original cluster ran on after that point.
  return begun.find((archive) => target <= spanOf(archive)[1]) ?? begun.at(-1) ?? (oldestFirst[0] as Archive);
}

export async function namedArchive(url: string, access: StoreAccess): Promise<FoundArchive> {
  const location = s3Url(parseS3Url(url));
  const archive = await findArchive(location, access);
  if (archive !== null) return archive;
  throw fail('NoSuchBackup', `${location} holds no archive.`, 'Check --from.');
}
