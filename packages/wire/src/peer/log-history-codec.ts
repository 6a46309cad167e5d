import { type Checksum, type FixedReader, FixedWriter, replicasMax } from '@kimberlite/base';
import { type LogHistory, viewSpansMax } from '@kimberlite/vsr';

// The byte layout of a `LogHistory`:
// old copy u8 · marks u8 · spans u8, then per mark replica u8 · incarnation u32 · log view u64 · op u64,
// then per span view u64 · first u64 · its id 16 · last u64.
const markBytes = 1 + 4 + 8 + 8;
const spanBytes = 8 + 8 + 16 + 8;

export function encodeLogHistory({ isOldCopy, marks, spans }: LogHistory): Uint8Array {
  const writer = new FixedWriter(3 + marks.length * markBytes + spans.length * spanBytes);
  writer.u8(isOldCopy ? 1 : 0);
  writer.u8(marks.length).u8(spans.length);
  for (const { replica, incarnation, logView, op } of marks) writer.u8(replica).u32(incarnation).u64(logView).u64(op);
  for (const { view, first, firstId, last } of spans) writer.u64(view).u64(first).hex128(firstId).u64(last);
  return writer.bytes;
}

/** Null if the bytes are invalid. */
export function readLogHistory(reader: FixedReader): LogHistory | null {
  const [flag, markCount, spanCount] = [reader.u8(), reader.u8(), reader.u8()];
  if (flag > 1 || markCount > replicasMax || spanCount > viewSpansMax) return null;
  const marks = Array.from({ length: markCount }, () => ({
    replica: reader.u8(),
    incarnation: reader.u32(),
    logView: reader.u64(),
    op: reader.u64(),
  }));
  const spans = Array.from({ length: spanCount }, () => ({
    view: reader.u64(),
    first: reader.u64(),
    firstId: reader.hex128() as Checksum,
    last: reader.u64(),
  }));
  if (reader.failed || marks.some(({ replica }) => replica >= replicasMax)) return null;
  return { isOldCopy: flag === 1, marks, spans };
}
