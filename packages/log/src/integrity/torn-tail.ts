import type { PrepareHeader } from '@kimberlite/base';
import type { Disk } from '../disk.ts';
import { isNearlyZero } from '../format/header-record.ts';
import {
  blockBytes,
  fileName,
  frameBytes,
  isAfter,
  type Location,
  type LogIdentity,
  recordBytes,
  recordBytesMax,
} from '../format/layout.ts';
import { decodeFrame, decodeRecordBody } from '../format/record.ts';
import { groupBytesMax } from '../write/group-commit.ts';

// Classifies gaps among the prepares that have no header record. A power cut tears only the last write, which covers at
// most `groupBytesMax` of one log file, and leaves each of its sectors either written or zero. Any other gap is damage.

const sectorBytes = 512;

export interface FoundPrepare {
  readonly header: PrepareHeader;
  readonly place: Location;
}

interface Extent {
  readonly file: string;
  readonly offset: number;
  readonly lengthBytes: number;
}

export interface Tail {
  /**
   * Intact records after a gap that looks like a torn write. The reader omits them. They were never acknowledged,
   * unless a fault zeroed both their header records and the gap, which leaves the same bytes. Callers should report
   * them.
   */
  readonly cutOff: readonly (Extent & { readonly op: number })[];
  /** Gaps that no torn write explains. The reader keeps the later prepares, which may have been acknowledged. */
  readonly damagedGaps: readonly (Extent & { readonly nextOp: number })[];
}

/**
 * Classifies the gaps between the prepares after `durableEnd` as torn writes or damage. `found` is in log order.
 * `durableEnd` is the last prepare that is known to have been durable.
 */
export function inspectTail(
  { disk, identity }: { readonly disk: Disk; readonly identity: LogIdentity },
  found: readonly FoundPrepare[],
  durableEnd: Location,
  done: (tail: Tail) => void,
): void {
  const tail = found.filter(({ place }) => isAfter(place, durableEnd));
  const last = tail.at(-1)?.place ?? durableEnd;
  const gaps = tail.flatMap(({ header, place }, index) => {
    const previous = tail[index - 1]?.place ?? durableEnd;
    const offset = place.segment === previous.segment ? endOf(previous) : blockBytes;
    const gap = { segment: place.segment, offset, lengthBytes: place.offset - offset };
    return gap.lengthBytes > 0 ? [{ gap, index, nextOp: header.op }] : [];
  });
  const damagedGaps: Tail['damagedGaps'][number][] = [];
  const inspectNext = (): void => {
    const next = gaps[damagedGaps.length];
    if (next === undefined) return done({ cutOff: [], damagedGaps });
    const { segment: logFile, offset, lengthBytes } = next.gap;
    const file = fileName('segment', logFile);
    const fitsOneWrite = logFile === last.segment && endOf(last) - offset <= groupBytesMax;
    disk.read(file, offset, Math.min(lengthBytes, recordBytesMax), (read) => {
      // A power cut can leave a torn sector unreadable, so a read error does not prove damage.
      const state = read.ok ? recordState(read.value, next.gap, identity) : 'incomplete';
      // An intact record means that a running node has filled the gap since the scan.
      if (state === 'intact' || (state === 'incomplete' && fitsOneWrite)) {
        return done({ cutOff: tail.slice(next.index).map(extentOf), damagedGaps });
      }
      damagedGaps.push({ file, offset, lengthBytes, nextOp: next.nextOp });
      inspectNext();
    });
  };
  inspectNext();
}

const endOf = ({ offset, lengthBytes }: Location): number => offset + recordBytes(lengthBytes);

const extentOf = ({ header, place }: FoundPrepare): Tail['cutOff'][number] => ({
  op: header.op,
  file: fileName('segment', place.segment),
  offset: place.offset,
  lengthBytes: recordBytes(place.lengthBytes),
});

/** A record that fails its checksum although all its sectors were written is corrupt. */
function recordState(bytes: Uint8Array, gap: Location, identity: LogIdentity): 'intact' | 'incomplete' | 'corrupt' {
  const frame = decodeFrame(bytes, gap, identity);
  if (frame !== null && decodeRecordBody(bytes, frame, identity) !== null) return 'intact';
  for (let at = 0; at < frameBytes + (frame?.lengthBytes ?? 0); at += sectorBytes) {
    if (isNearlyZero(bytes.subarray(at, at + sectorBytes))) return 'incomplete';
  }
  return 'corrupt';
}
