import { type GapRow, gapRows, type OpenArchive, type RangeRow, rangeRows, timeText } from './archive.ts';
import type { State } from './catalog.ts';

export interface BaseRow extends State {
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
  readonly logBytes: number;
}

/** Summarizes an archive's catalog, without checking its files. */
export async function inspectArchive(open: OpenArchive): Promise<ArchiveDocument> {
  const { catalog } = await open();
  const { origin, retainMs } = catalog;
  const { cluster, machine } = origin;
  const bases = catalog.ranges
    .flatMap((range) => range.bases)
    .map(({ op, position, stateHash, checkpoint, verifiedAtMs }) => ({
      op,
      position,
      stateHash,
      bytes: checkpoint?.contentBytes ?? 0,
      verified: timeText(verifiedAtMs * 1000),
    }));
  const logBytes = catalog.ranges.flatMap(({ logs }) => logs).reduce((sum, { bytes }) => sum + bytes, 0);
  const [ranges, gaps] = [rangeRows(catalog), gapRows(catalog)];
  return { cluster, machine, retainMs, ranges, gaps, bases, logBytes };
}
