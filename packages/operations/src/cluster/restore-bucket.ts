import { tmpdir } from 'node:os';
import {
  clustersBelow,
  findArchive,
  type FoundArchive,
  parseS3Url,
  probeStore,
  readKeyFile,
  readRestoreRecord,
  s3Url,
  type StoreAccess,
} from '@kimberlite/backup';
import { CliFailure, fail, reportOf } from '@kimberlite/tooling';
import { archiveAccessOf, archiveFiles, archiveLocation, readStoreVariables, storeFile } from './archive-access.ts';
import type { BackupSpec } from './archiver-files.ts';
import type { Cluster } from './model.ts';
import { defaultArchive, isLater, type KnownArchive, lineOf, type Until } from './restore-source.ts';
import { describeKeyChange, withWorkingKey } from './store-key.ts';

// Reads the bucket for a restore. The operator's copy of the cluster's directory may predate earlier restores, so the
// archives are found by listing the bucket.

type Reader = Pick<Cluster, 'directory' | 'clusterId' | 'env' | 'messages'>;

/**
 * Finds an access key that the bucket accepts. If that is this machine's, it goes into the draft of the directory, from
 * which the hosts get it. `writes` also tests that the new cluster's archivers could write with it.
 */
export async function openBucket(reader: Reader, backup: BackupSpec, writes: boolean): Promise<StoreAccess> {
  const { directory, clusterId, messages } = reader;
  const { env: saved, keyFile } = archiveAccessOf(directory, backup.to, clusterId, reader.env);
  const warn = (text: string): void => messages.warn(`warning: ${text}`);
  const shared = { keys: await readKeyFile(keyFile), usesMetadata: false, spoolDir: tmpdir(), warn };
  if (backup.credentials === 'host-role' || !directory.has(archiveFiles.store)) return { env: saved, ...shared };
  const { result, key } = await withWorkingKey(saved, reader.env, async (env) => {
    const access = { env, ...shared };
    await (writes ? probeStore(backup.to, access) : clustersBelow(backup.to, access));
    return access;
  });
  if (key === null) return result;
  directory.write(storeFile({ ...readStoreVariables(directory), ...key }));
  warn(`${describeKeyChange(saved, key)} The hosts get it too, so it should be limited to the bucket.`);
  return result;
}

async function withRecords(archive: FoundArchive, access: StoreAccess): Promise<KnownArchive> {
  const unlessDamaged = (error: unknown): null => {
    if (reportOf(error).code !== 'BackupDamaged') throw error;
    access.warn(reportOf(error).message);
    return null;
  };
  return {
    ...archive,
    origin: await readRestoreRecord('origin', archive.location, access).catch(unlessDamaged),
    replaced: await readRestoreRecord('replaced', archive.location, access).catch(unlessDamaged),
  };
}

/** Whether an error only shows that an archive belongs to a cluster with another backup key, or with none. */
const isForeign = (error: unknown): boolean => ['WrongKey', 'NotEncrypted'].includes(reportOf(error).code);

/** The archives below `to` that the directory's backup key decrypts. There is at least one. */
async function archivesBelow(to: string, clusterId: string, access: StoreAccess): Promise<readonly KnownArchive[]> {
  const archives: KnownArchive[] = [];
  let wrongKey: unknown;
  for (const id of await clustersBelow(to, access)) {
    try {
      const archive = await findArchive(archiveLocation(to, id), access);
      if (archive !== null) archives.push(await withRecords(archive, access));
    } catch (error) {
      if (id === clusterId || !isForeign(error)) throw error;
      wrongKey = error;
    }
  }
  if (archives.length > 0) return archives;
  const fix = 'Check `backup` in cluster.yaml, or name another archive with --from.';
  throw wrongKey ?? fail('NoSuchBackup', `${to} holds no archive of this cluster.`, fix);
}

/**
 * Like `archivesBelow`, for a restore that names its archive. That needs no other, and damage to the others may be why
 * it was named, so an error costs only the archive that it concerns.
 */
async function readableBelow(
  to: string,
  clusterId: string,
  access: StoreAccess,
): Promise<Pick<Source, 'known' | 'unreadable'>> {
  const warn = (location: string, error: unknown): void => {
    if (!(error instanceof CliFailure)) throw error;
    access.warn(`cannot check whether a cluster still writes to ${location}. ${error.message.split('\n')[0]}`);
  };
  const listed = await clustersBelow(to, access).catch((error: unknown) => void warn(to, error));
  const ids = new Set([clusterId, ...(listed ?? [])]);
  const known: KnownArchive[] = [];
  const unreadable: string[] = [];
  for (const id of ids) {
    const location = archiveLocation(to, id);
    try {
      const found = await findArchive(location, access);
      if (found === null) continue;
      const archive = await withRecords(found, access);
      known.push(archive);
      // The loop visits a recorded successor too, which a failed listing has missed.
      if (archive.replaced !== null) ids.add(archive.replaced.by);
    } catch (error) {
      if (id === clusterId || !isForeign(error)) warn(location, error);
      unreadable.push(id);
    }
  }
  return { known, unreadable };
}

async function namedArchive(url: string, access: StoreAccess): Promise<FoundArchive> {
  const location = s3Url(parseS3Url(url));
  const archive = await findArchive(location, access);
  if (archive !== null) return archive;
  throw fail('NoSuchBackup', `${location} holds no archive.`, 'Check --from.');
}

export interface Source {
  readonly access: StoreAccess;
  readonly archive: FoundArchive;
  /** The archive that no archiver may be writing: the named one, or else that of the cluster that ran last. */
  readonly newest: FoundArchive;
  /** The archives below `backup.to`. */
  readonly known: readonly KnownArchive[];
  /** The clusters whose archives there cannot be read, so that their leases are unknown. */
  readonly unreadable: readonly string[];
  /** The clusters that the directory stands for: its own, and those that have continued it. */
  readonly line: readonly string[];
  /** The archives of clusters that began after its recorded line. Each is an unrecorded successor, or a copy. */
  readonly later: readonly KnownArchive[];
}

export async function findSource(
  { clusterId, messages }: Reader,
  { to }: BackupSpec,
  access: StoreAccess,
  { from, until }: { readonly from?: string | undefined; readonly until?: Until },
): Promise<Source> {
  const named = from === undefined ? undefined : await namedArchive(from, access);
  const { known, unreadable } =
    named === undefined
      ? { known: await archivesBelow(to, clusterId, access), unreadable: [] }
      : await readableBelow(to, clusterId, access);
  const archive = named ?? defaultArchive(known, clusterId, until);
  const own = known.find(({ cluster }) => cluster === clusterId);
  const line = named !== undefined && own === undefined ? [] : lineOf(known, clusterId);
  const head = line.at(-1);
  const isSuccessor = (each: KnownArchive): boolean =>
    each.location === named?.location && head !== undefined && isLater(each, head);
  if (archive.cluster !== head?.cluster ? !known.some(isSuccessor) : own === undefined)
    messages.warn(
      `warning: ${archive.location} is the archive of an earlier cluster. The writes, sign-outs and revocations of later ones are not restored.`,
    );
  if (named === undefined && own !== undefined && head !== own)
    messages.warn(
      `warning: this copy of the directory is out of date. A restore has replaced its cluster, and cluster ${head?.cluster} ran last.`,
    );
  const clusters = [...line, ...known.filter(isSuccessor)].map(({ cluster }) => cluster);
  const later = known.filter((each) => isLater(each, head ?? archive));
  const newest = named ?? head ?? archive;
  return { access, archive, newest, known, unreadable, later, line: [...new Set([clusterId, ...clusters])] };
}
