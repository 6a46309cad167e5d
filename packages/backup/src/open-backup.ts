import { createWriteStream, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { isHex128 } from '@kimberlite/base';
import { fail, onInterrupt } from '@kimberlite/tooling';
import { type Archive, openArchive, type OpenArchive } from './archive/archive.ts';
import { backupIncomplete, isArchive } from './archive/catalog.ts';
import { hasEncryptedFiles } from './archive/local-files.ts';
import { requireDirectory } from './directory/directory.ts';
import { Workspace } from './segments/workspace.ts';
import { isStore, openStore, type StoreAccess } from './objects/location.ts';
import { catalogObject, failedWith, neverAborted, type ObjectStore, UnreadableObject } from './objects/object-store.ts';
import { pulseOf } from './store/lease.ts';
import { findStored, type FoundStored, listObjects } from './store/rebuild-catalog.ts';
import { catalogDamaged, type Files, isActive } from './store/stored-catalog.ts';
import { storedFiles } from './store/stored-files.ts';

const writeBytes = 1_048_576;

/** What to do with each kind of backup. */
export interface BackupReader<T> {
  readonly archive: (open: OpenArchive) => Promise<T>;
  /** Reads a data directory or a copy of one. A downloaded copy may be deleted once this returns. */
  readonly directory: (path: string) => Promise<T>;
  /** If given, a downloaded copy is not deleted until this workspace closes. */
  readonly workspace?: Workspace | undefined;
}

/**
 * Lists the clusters that have an archive in this store. `cluster up` archives each cluster below its `backup.to`,
 * under the cluster's id.
 */
export async function clustersIn(store: ObjectStore): Promise<readonly string[]> {
  const ids: string[] = [];
  for await (const name of store.folders?.(neverAborted) ?? []) if (isHex128(name)) ids.push(name);
  return ids;
}

async function noSuchBackup(store: ObjectStore): Promise<Error> {
  const below = (await clustersIn(store)).map((id) => `${store.location}/${id}`);
  const fix = below.length === 0 ? 'Check the bucket and prefix.' : `Name an archive below it: ${below.join(', ')}.`;
  return fail('NoSuchBackup', `${store.location} holds no backup.`, fix);
}

async function requireStored(store: ObjectStore): Promise<FoundStored> {
  const stored = await findStored(store, neverAborted);
  if (stored === null && (await listObjects(store, neverAborted)).length > 0)
    throw catalogDamaged(store, 'it is missing, and the other objects are not those of one complete backup');
  if (stored === null) throw await noSuchBackup(store);
  if (stored.head.content === null) throw backupIncomplete(store.location);
  return stored;
}

async function openStoredArchive(store: ObjectStore): Promise<Archive> {
  const { head, catalog, files, rebuilt } = await requireStored(store);
  if (catalog === null) throw backupIncomplete(store.location);
  return {
    path: store.location,
    catalog,
    files: storedFiles(store, files, neverAborted),
    isRunning: async () => isActive(head),
    pulse: pulseOf(head),
    damaged: rebuilt?.damage ? [{ file: catalogObject, message: rebuilt.damage }] : [],
    tornBytes: 0,
  };
}

/** The log reads a data directory at random offsets, so a stored copy is downloaded first. */
async function withDownloaded<T>(
  store: ObjectStore,
  files: Files,
  { spoolDir }: StoreAccess,
  { directory: work, workspace }: BackupReader<T>,
): Promise<T> {
  mkdirSync(spoolDir, { recursive: true, mode: 0o700 });
  const path = mkdtempSync(join(spoolDir, 'kimberlite-download-'));
  const remove = (): void => rmSync(path, { recursive: true, force: true });
  const stopListening = onInterrupt(() => process.exit(1));
  process.once('exit', remove);
  const owner = workspace ?? new Workspace();
  owner.onClose(() => {
    stopListening();
    process.off('exit', remove);
    remove();
  });
  try {
    const { read } = storedFiles(store, files, neverAborted);
    for (const file of Object.keys(files)) {
      const target = createWriteStream(join(path, file), { mode: 0o600 });
      await pipeline(read(file, 0), createGunzip({ chunkSize: writeBytes }), target).catch((error) => {
        throw String(error.code).startsWith('Z_') ? new UnreadableObject(file, error.message) : error;
      });
    }
    return await work(path);
  } catch (error) {
    if (!(error instanceof UnreadableObject)) throw error;
    throw fail('BackupDamaged', `${store.location} is damaged: ${error.message}.`, 'Use another backup.');
  } finally {
    if (owner !== workspace) await owner.close();
  }
}

export async function withStored<T>(location: string, access: StoreAccess, reader: BackupReader<T>): Promise<T> {
  const store = await openStore(location, access);
  try {
    const { catalog, files, rebuilt } = await requireStored(store);
    if (rebuilt !== undefined) access.warn(rebuilt.warning);
    return catalog === null
      ? await withDownloaded(store, files, access, reader)
      : await reader.archive(() => openStoredArchive(store));
  } finally {
    store.close();
  }
}

/** Opens a data directory or any kind of backup for reading. Without `access`, it must be a plain directory. */
export async function withBackup<T>(
  location: string,
  access: StoreAccess | undefined,
  reader: BackupReader<T>,
): Promise<T> {
  const warnOfPlain = (): void => access?.warn(`${location} is not encrypted, so the key is not used.`);
  if (!isStore(location)) {
    requireDirectory(location);
    if (access?.keys && !hasEncryptedFiles(location)) warnOfPlain();
    return isArchive(location) ? reader.archive(() => openArchive(location, access?.keys)) : reader.directory(location);
  }
  if (access === undefined)
    throw fail(
      'NotSupported',
      `This command cannot read ${location}, which is encrypted or in a bucket.`,
      'Use `kimberlite fork`.',
    );
  try {
    return await withStored(location, access, reader);
  } catch (error) {
    if (!failedWith(error, 'NotEncrypted')) throw error;
    warnOfPlain();
    return withStored(location, { ...access, keys: null }, reader);
  }
}
