import type { ArchiveFiles } from '../archive/archive-files.ts';
import { isMissing, type ObjectStore, sliced, UnreadableObject } from '../objects/object-store.ts';
import { bytesOf, type Files, type Piece, readStored, rereadsMax } from './stored-catalog.ts';

async function* readPieces(
  store: ObjectStore,
  pieces: readonly Piece[],
  [start, end]: readonly [number, number],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let offset = 0;
  for (const { object, bytes } of pieces) {
    const [from, to] = [Math.max(0, start - offset), Math.min(bytes, end - offset)];
    offset += bytes;
    if (from >= to) continue;
    let missing = to - from;
    for await (const chunk of sliced(store.read(object, signal), from, to)) {
      missing -= chunk.length;
      yield chunk;
    }
    if (missing > 0) throw new UnreadableObject(object, 'an object is too short');
  }
}

/** The files of one version of a stored backup. They stay readable while a writer merges their pieces. */
export function storedFiles(store: ObjectStore, files: Files, signal: AbortSignal): ArchiveFiles {
  let latest = files;
  async function* read(file: string, start: number): AsyncGenerator<Uint8Array> {
    const end = bytesOf(files[file] ?? []);
    for (let [offset, rereads] = [start, 0]; ; rereads++) {
      const pieces = latest[file];
      if (pieces === undefined) throw new UnreadableObject(file, 'ENOENT');
      try {
        for await (const chunk of readPieces(store, pieces, [offset, end], signal)) {
          offset += chunk.length;
          rereads = 0;
          yield chunk;
        }
        return;
      } catch (error) {
        if (!isMissing(error) || rereads >= rereadsMax) throw error;
        latest = (await readStored(store, signal))?.files ?? {};
      }
    }
  }
  const listAll = async (): Promise<ReadonlySet<string>> => {
    const names = new Set<string>();
    for await (const name of store.list(signal)) names.add(name);
    return names;
  };
  let listed: ReadonlySet<string> | undefined;
  const size = async (file: string): Promise<number | undefined> => {
    const pieces = files[file] ?? [];
    listed ??= await listAll();
    if (pieces.every(({ object }) => listed?.has(object))) return bytesOf(pieces);
    // Some pieces are no longer listed. Only a read shows whether they were lost, or merged into a newer object.
    let bytes = 0;
    try {
      for await (const chunk of read(file, 0)) bytes += chunk.length;
    } catch (error) {
      if (!(error instanceof UnreadableObject)) throw error;
      if (isMissing(error)) return undefined;
    }
    return bytes;
  };
  return { read, size };
}
