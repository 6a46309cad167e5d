import { type ArchiveFiles, readIntactBytes } from '../archive/archive-files.ts';
import { type LogFile, logFileName } from '../archive/catalog.ts';
import type { StoreWriter } from './store-writer.ts';
import { bytesOf, type Piece } from './stored-catalog.ts';

/**
 * A growing log file is uploaded in pieces, and this many pieces of one level are merged into one piece of the next
 * level. A file that grows each second for a month then has at most 130 pieces, and each byte is uploaded at most six
 * times.
 */
const piecesPerLevel = 32;

/**
 * Plans a log file's next piece. Returns the new piece's level and the existing pieces to keep. All other pieces are
 * merged into the new piece.
 */
export function planPiece(pieces: readonly Piece[]): { readonly kept: readonly Piece[]; readonly level: number } {
  let [kept, level] = [pieces, 0];
  for (; kept.filter((piece) => piece.level === level).length >= piecesPerLevel - 1; level++)
    kept = kept.filter((piece) => piece.level > level);
  return { kept, level };
}

export interface ShippedLog {
  readonly log: LogFile;
  /** What the store has of the file. */
  readonly pieces: readonly Piece[];
  /** Whether the file is still growing. Once it is not, its pieces are merged into one object. */
  readonly isOpen: boolean;
}

/**
 * Uploads what the store lacks of a log file, and returns its pieces. Throws `ArchiveDamage` instead of storing damage.
 */
export async function shipLog(
  writer: StoreWriter,
  local: ArchiveFiles,
  { log, pieces, isOpen }: ShippedLog,
  signal: AbortSignal,
): Promise<Piece[]> {
  const storedBytes = bytesOf(pieces);
  if (storedBytes === log.bytes && (isOpen || pieces.length <= 1)) return [...pieces];
  const { kept, level } = isOpen && storedBytes < log.bytes ? planPiece(pieces) : { kept: [], level: 0 };
  const start = bytesOf(kept);
  const object = await writer.put(
    `${logFileName(log)}.${String(start).padStart(9, '0')}`,
    readIntactBytes(local, log, start),
    signal,
  );
  return [...kept, { object, bytes: log.bytes - start, level }];
}
