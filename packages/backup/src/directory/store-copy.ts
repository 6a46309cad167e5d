import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fail, onInterrupt } from '@kimberlite/tooling';
import { filesIn } from '../archive/archive-files.ts';
import { tryToClean } from '../store/clean-store.ts';
import { type Destination, needsStore, openDestination } from '../store/destination.ts';
import type { StoreAccess, StoreSettings } from '../store/location.ts';
import { backupExists } from '../store/open-spool.ts';
import { objectsOf, randomName, StoreWriter } from '../store/store-writer.ts';
import { type Files, type Head, readHead } from '../store/stored-catalog.ts';
import { copyDirectory, type CopyOptions, type DirectoryCopy } from './copy-directory.ts';

export interface StoreCopyOptions extends CopyOptions, StoreSettings {
  readonly access?: StoreAccess;
}

async function copyToStore(
  { store, spoolPath, warn }: Destination,
  options: CopyOptions,
  signal: AbortSignal,
): Promise<DirectoryCopy> {
  const accept = (previous: Head | null): string => {
    if (previous?.content) throw backupExists(store.location, previous);
    return randomName();
  };
  accept((await readHead(store, signal))?.head ?? null);
  const path = join(spoolPath, 'copy');
  rmSync(path, { recursive: true, force: true });
  const copy = await copyDirectory({ ...options, to: path });
  const { writer } = await StoreWriter.claim(store, { writer: randomName(), accept }, signal);
  const files: Files = {};
  for (const file of readdirSync(path)) {
    const object = await writer.put(file, filesIn(path).read(file, 0), signal);
    files[file] = [{ object, bytes: statSync(join(path, file)).size, level: 0 }];
  }
  await writer.publish({ content: { type: 'directory', files }, activeAtMs: null }, () => objectsOf(files), signal);
  await tryToClean(() => writer.sweep(signal), warn);
  return copy;
}

/** Like `copyDirectory`, but `to` may be an `s3://` URL, and the copy may be encrypted. */
export async function backUpDirectory(options: StoreCopyOptions): Promise<DirectoryCopy> {
  const { to, access } = options;
  if (!needsStore(to, access)) return copyDirectory(options);
  const destination = await openDestination(to, access, options);
  const interrupt = new AbortController();
  const stopListening = onInterrupt(() => interrupt.abort());
  // A running archiver has locked its spool, but that of a killed one may hold ops that the store lacks.
  const removeCopy = (): void => rmSync(join(destination.spoolPath, 'copy'), { recursive: true, force: true });
  try {
    return await copyToStore(destination, options, interrupt.signal);
  } catch (error) {
    throw interrupt.signal.aborted ? fail('Interrupted', 'Interrupted before the backup was complete.') : error;
  } finally {
    stopListening();
    removeCopy();
    await destination.close('keep');
  }
}
