import { createReadStream, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { constants, createGzip } from 'node:zlib';
import { fail, onInterrupt } from '@kimberlite/tooling';
import { tryToClean } from './clean-store.ts';
import { type Destination, needsStore, openDestination } from './destination.ts';
import type { StoreAccess, StoreSettings } from '../objects/location.ts';
import { backupExists } from './open-spool.ts';
import { objectsOf, randomName, StoreWriter } from './store-writer.ts';
import { type Files, type Head, type Piece, readHead } from './stored-catalog.ts';
import { copyDirectory, type CopyOptions, type DirectoryCopy } from '../directory/copy-directory.ts';

const readBytes = 1_048_576;

export interface StoreCopyOptions extends CopyOptions, StoreSettings {
  readonly access?: StoreAccess;
}

/** Uploads a file compressed, because the log's files are preallocated and so are mostly zeros. */
async function putCompressed(writer: StoreWriter, path: string, file: string, signal: AbortSignal): Promise<Piece> {
  let bytes = 0;
  async function* compressed(): AsyncGenerator<Buffer> {
    const source = createReadStream(join(path, file), { highWaterMark: readBytes });
    // The callback can be empty, because an error in reading the file makes this loop throw.
    for await (const chunk of pipeline(source, createGzip({ level: constants.Z_BEST_SPEED }), () => {})) {
      bytes += chunk.length;
      yield chunk;
    }
  }
  const object = await writer.put(`${file}.gz`, compressed(), signal, statSync(join(path, file)).size);
  return { object, bytes, level: 0 };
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
  // The superblock comes last, which shows that the copy is complete if the catalog is lost.
  const names = [...readdirSync(path).filter((name) => name !== 'superblock'), 'superblock'];
  for (const file of names) files[file] = [await putCompressed(writer, path, file, signal)];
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
  try {
    return await copyToStore(destination, options, interrupt.signal);
  } catch (error) {
    throw interrupt.signal.aborted ? fail('Interrupted', 'Interrupted before the backup was complete.') : error;
  } finally {
    stopListening();
    rmSync(join(destination.spoolPath, 'copy'), { recursive: true, force: true });
    await destination.close();
  }
}
