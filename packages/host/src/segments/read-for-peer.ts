import { type Checksum, checkpointPartBytes } from '@kimberlite/base';
import type { SegmentReader } from '@kimberlite/log';
import type { SegmentsMessage } from '@kimberlite/vsr';

/**
 * An answer ends with the segment that reaches this size, so it delays a heartbeat about as long as a checkpoint part.
 */
const answerBytes = checkpointPartBytes;
/**
 * How many segments are read at once. It is small, because a segment that no longer fits the answer is read in vain.
 */
const atOnceMax = 8;

/** Reads as many of the first names as fit into one answer. */
export function readForPeer(
  reader: Pick<SegmentReader, 'read'>,
  names: readonly Checksum[],
  done: (answer: Pick<SegmentsMessage, 'segments' | 'lacking'>) => void,
): void {
  const segments: Uint8Array[] = [];
  const lacking: Checksum[] = [];
  let totalBytes = 0;
  const add = (name: Checksum, bytes: Uint8Array | null): void => {
    if (totalBytes >= answerBytes) return;
    if (bytes === null) lacking.push(name);
    else segments.push(bytes);
    totalBytes += bytes?.length ?? 0;
  };
  const readFrom = (start: number): void => {
    const batch = names.slice(start, start + atOnceMax);
    if (batch.length === 0 || totalBytes >= answerBytes) return done({ segments, lacking });
    const results = new Map<Checksum, Uint8Array | null>();
    let pending = batch.length;
    for (const name of batch) {
      reader.read(name, (bytes) => {
        results.set(name, bytes);
        if (--pending > 0) return;
        for (const each of batch) add(each, results.get(each) ?? null);
        readFrom(start + atOnceMax);
      });
    }
  };
  readFrom(0);
}
