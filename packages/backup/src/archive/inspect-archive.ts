import { type GapRow, gapRows, type OpenArchive, type RangeRow, rangeRows, timeText } from './archive.ts';
import { basesOf, filesOfBases, type State } from './catalog.ts';

export interface BaseRow extends State {
  /** Includes the segments that it shares with other bases. */
  readonly bytes: number;
  readonly verified: string;
}

/** What `inspect archive --json` prints. */
export interface ArchiveDocument {
  readonly cluster: string;
  readonly machine: string | null;
  readonly retainMs: number | null;
  readonly ranges: readonly RangeRow[];
  readonly gaps: readonly GapRow[];
  readonly bases: readonly BaseRow[];
  /** The space that all bases take together. */
  readonly baseBytes: number;
  readonly logBytes: number;
}

/** Summarizes an archive's catalog, without checking its files. */
export async function inspectArchive(open: OpenArchive): Promise<ArchiveDocument> {
  const { catalog } = await open();
  const { origin, retainMs } = catalog;
  const { cluster, machine } = origin;
  const bases = basesOf(catalog).map(({ op, position, stateHash, checkpoint, segments, verifiedAtMs }) => ({
    op,
    position,
    stateHash,
    bytes: (checkpoint?.contentBytes ?? 0) + (segments?.bytes ?? 0),
    verified: timeText(verifiedAtMs * 1000),
  }));
  const baseBytes = [...filesOfBases(basesOf(catalog)).values()].reduce((sum, bytes) => sum + bytes, 0);
  const logBytes = catalog.ranges.flatMap(({ logs }) => logs).reduce((sum, { bytes }) => sum + bytes, 0);
  const [ranges, gaps] = [rangeRows(catalog), gapRows(catalog)];
  return { cluster, machine, retainMs, ranges, gaps, bases, baseBytes, logBytes };
}
