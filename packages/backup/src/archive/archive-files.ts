import {
  type CheckpointManifest,
  checkpointPartLength,
  type CheckpointRef,
  type Checksum,
  decodeManifest,
  decodePrepare,
  decodePrepareHeader,
  FixedReader,
  manifestBytes,
  type Prepare,
  prepareHeaderBytes,
  type Segment,
  segmentBytesMax,
} from '@kimberlite/base';
import { nodeHasher } from '@kimberlite/node';
import { CliFailure } from '@kimberlite/tooling';
import { ByteQueue } from '../objects/byte-queue.ts';
import { type PackFile, recordHeadBytes } from '../segments/pack-file.ts';
import { type ArchivedBase, baseFileName, type LogFile, logFileName, type Pack, packFileName } from './catalog.ts';

const chunkBytesMin = 262_144;

/** A file of an archive does not hold what the catalog says, or does not replay to the cluster's state. */
export class ArchiveDamage extends Error {
  override readonly name = 'ArchiveDamage';
  readonly file: string;
  readonly offset: number;

  constructor(file: string, offset: number, message: string) {
    super(message);
    this.file = file;
    this.offset = offset;
  }

  describe(): string {
    return `${this.file} at ${this.offset}: ${this.message}`;
  }
}

/** The files of an archive, wherever they are kept. */
export interface ArchiveFiles {
  /**
   * Streams a file from the offset `start`. A missing or damaged file throws an error with a `code`. A `CliFailure`
   * means that the read failed for another reason, so the file itself may be intact.
   */
  readonly read: (file: string, start: number) => AsyncIterable<Uint8Array>;
  /** Returns the file's size in bytes, or undefined if the file is missing. */
  readonly size: (file: string) => Promise<number | undefined>;
  /** Opens a pack for reading at any offset. Null unless it is on a local disk. */
  readonly openPack?: (file: string) => PackFile | null;
}

/** Reads a file in pieces of given lengths. */
function openPieces(files: ArchiveFiles, file: string, start: number) {
  const chunks = files.read(file, start)[Symbol.asyncIterator]();
  const queue = new ByteQueue();
  let offset = start;
  const damage = (message: string): ArchiveDamage => new ArchiveDamage(file, offset, message);
  const peek = async (bytes: number): Promise<Uint8Array> => {
    while (queue.length < bytes) {
      const next = await chunks.next().catch((error: NodeJS.ErrnoException) => {
        if (error instanceof CliFailure || error.name === 'AbortError') throw error;
        const { code } = error;
        throw damage(code === 'ENOENT' ? 'the file is missing' : `the file cannot be read (${code})`);
      });
      if (next.done === true) throw damage('the file ends too early');
      queue.push(next.value);
    }
    return queue.peek(bytes);
  };
  const skip = (bytes: number): void => {
    queue.skip(bytes);
    offset += bytes;
  };
  return { peek, skip, damage, offset: () => offset, close: async () => void (await chunks.return?.()) };
}

export interface StoredPrepare {
  readonly prepare: Prepare;
  readonly offset: number;
}

/**
 * Yields the prepares of a log file between two offsets. Throws `ArchiveDamage` at the first bytes that are not an
 * intact prepare.
 */
export async function* readPrepares(
  files: ArchiveFiles,
  log: LogFile,
  start = 0,
  end = log.bytes,
): AsyncGenerator<StoredPrepare> {
  const pieces = openPieces(files, logFileName(log), start);
  try {
    while (pieces.offset() < end) {
      const header = decodePrepareHeader(await pieces.peek(prepareHeaderBytes), nodeHasher);
      if (!header.ok) throw pieces.damage('the header of a prepare is damaged');
      const bytes = await pieces.peek(prepareHeaderBytes + header.value.bodyLengthBytes);
      const prepare = decodePrepare(bytes, nodeHasher);
      if (!prepare.ok) throw pieces.damage(`op ${header.value.op} is damaged`);
      yield { prepare: prepare.value, offset: pieces.offset() };
      pieces.skip(bytes.length);
    }
  } finally {
    await pieces.close();
  }
}

/**
 * Joins the bytes of `readPrepares` into large chunks, to save writes. On damage, it first yields every intact prepare
 * and then throws.
 */
export async function* readIntactBytes(files: ArchiveFiles, log: LogFile, start = 0): AsyncGenerator<Uint8Array> {
  const queue = new ByteQueue();
  const take = (): Uint8Array => {
    const bytes = queue.peek(queue.length);
    queue.skip(bytes.length);
    return bytes;
  };
  try {
    for await (const { prepare } of readPrepares(files, log, start)) {
      queue.push(prepare.bytes);
      if (queue.length >= chunkBytesMin) yield take();
    }
  } catch (error) {
    yield take();
    throw error;
  }
  yield take();
}

/** Decodes a checkpoint's manifest. Returns null if the bytes are malformed or do not match `checksum`. */
export function checkedManifest(bytes: Uint8Array, checksum: string): CheckpointManifest | null {
  const manifest = nodeHasher(bytes) === checksum ? decodeManifest(bytes, nodeHasher) : null;
  return manifest?.ok === true ? manifest.value : null;
}

/** Checks a base's file, and passes its parts to the function that `begin` returns. Throws `ArchiveDamage`. */
export async function readBase(
  files: ArchiveFiles,
  base: Pick<ArchivedBase, 'op' | 'checkpoint'>,
  begin: (ref: CheckpointRef) => (part: Uint8Array) => void = () => () => {},
): Promise<void> {
  if (base.checkpoint === null) return;
  const { checksum, contentBytes } = base.checkpoint;
  const pieces = openPieces(files, baseFileName(base), 0);
  try {
    const manifest = checkedManifest(await pieces.peek(manifestBytes(contentBytes)), checksum);
    if (manifest === null) throw pieces.damage('the manifest is damaged');
    pieces.skip(manifestBytes(contentBytes));
    const take = begin({ header: manifest.header, contentBytes, checksum: checksum as Checksum });
    for (const [number, expected] of manifest.parts.entries()) {
      const part = await pieces.peek(checkpointPartLength(contentBytes, number));
      if (nodeHasher(part) !== expected) throw pieces.damage(`part ${number} is damaged`);
      take(part);
      pieces.skip(part.length);
    }
  } finally {
    await pieces.close();
  }
}

export interface StoredSegment extends Segment {
  /** Where its bytes begin in the pack. */
  readonly offset: number;
}

/**
 * The intact segments of a pack. It continues after damage as far as it can, and then throws the first `ArchiveDamage`.
 */
export async function* readPack(files: ArchiveFiles, pack: Pack): AsyncGenerator<StoredSegment> {
  const pieces = openPieces(files, packFileName(pack), 0);
  let damage: ArchiveDamage | undefined;
  try {
    while (pieces.offset() < pack.bytes) {
      const head = new FixedReader(await pieces.peek(recordHeadBytes));
      const [name, lengthBytes, offset] = [head.hex128() as Checksum, head.u32(), pieces.offset() + recordHeadBytes];
      if (lengthBytes > Math.min(segmentBytesMax, pack.bytes - offset))
        throw damage ?? pieces.damage('the length of a segment is damaged');
      const bytes = (await pieces.peek(recordHeadBytes + lengthBytes)).subarray(recordHeadBytes);
      if (nodeHasher(bytes) === name) yield { name, bytes, offset };
      else damage ??= pieces.damage('a segment is damaged');
      pieces.skip(recordHeadBytes + lengthBytes);
    }
  } finally {
    await pieces.close();
  }
  if (damage !== undefined) throw damage;
}

/** Reads every byte of a pack. Throws `ArchiveDamage`. */
export async function checkPack(files: ArchiveFiles, pack: Pack): Promise<void> {
  const reading = readPack(files, pack);
  while ((await reading.next()).done !== true);
}
