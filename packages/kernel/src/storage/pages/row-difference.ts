import type { SharedCells } from '@kimberlite/language/mutations';
import { copyRange, equalBytesAfter, equalBytesBefore, RowView, valueLengthBytes } from '@kimberlite/language/packed';
import { Block, logBlockBytes } from './block.ts';

// Most updates change a small part of their row, so history stores the old row as its difference from the new one,
// which follows it:
//   u32 length · the old version · u32 equal bytes after the version · u32 equal bytes at the end ·
//     the old bytes between those
// Replicas compare these bytes, so a change to any rule here needs a protocol version.

const versionBytes = 8;
const prefixOffset = valueLengthBytes + versionBytes;
const suffixOffset = prefixOffset + 4;
const middleOffset = suffixOffset + 4;
/** A row is stored as a difference only if that saves this many bytes, because its readers must then reconstruct it. */
const equalBytesMin = 32;

/** The result of the last `compareRows`. */
const equal = { prefixBytes: 0, suffixBytes: 0 };

/**
 * Returns the bytes that a difference saves, or 0 if the old row is to be stored whole. It compares four bytes at a
 * time. `shared` gives bytes that the caller knows to be equal, which are skipped; it does not affect the result.
 */
export function compareRows(before: RowView, after: RowView, shared?: SharedCells): number {
  const bytesMax = (Math.min(before.to - before.from, after.to - after.from) - versionBytes) & ~3;
  if (bytesMax < equalBytesMin) return 0;
  const old = before.memory.data;
  const now = after.memory.data;
  const oldAt = before.from + versionBytes;
  const nowAt = after.from + versionBytes;
  let prefix = shared !== undefined && before.expiresAt === after.expiresAt ? shared.head & ~3 : 0;
  prefix += equalBytesAfter(old, oldAt + prefix, now, nowAt + prefix, bytesMax - prefix);
  let suffix = shared === undefined ? 0 : Math.min(shared.tail & ~3, bytesMax - prefix);
  suffix += equalBytesBefore(old, before.to - suffix, now, after.to - suffix, bytesMax - prefix - suffix);
  equal.prefixBytes = prefix;
  equal.suffixBytes = suffix;
  const equalBytes = prefix + suffix;
  return equalBytes < equalBytesMin ? 0 : equalBytes - (middleOffset - prefixOffset);
}

/** Writes the difference that `compareRows` has just found, and returns the offset after it. */
export function writeDifference(data: DataView, at: number, { memory, from, to }: RowView): number {
  const middleAt = from + versionBytes + equal.prefixBytes;
  const middleBytes = to - equal.suffixBytes - middleAt;
  data.setInt32(at, middleOffset - valueLengthBytes + middleBytes);
  copyRange(data, at + valueLengthBytes, memory.data, from, versionBytes);
  data.setInt32(at + prefixOffset, equal.prefixBytes);
  data.setInt32(at + suffixOffset, equal.suffixBytes);
  copyRange(data, at + middleOffset, memory.data, middleAt, middleBytes);
  return at + middleOffset + middleBytes;
}

/** The offset after the row or difference at `at`. */
export const rowEnd = (data: DataView, at: number): number => at + valueLengthBytes + data.getUint32(at);

const equalBytesAt = (data: DataView, at: number): number =>
  data.getUint32(at + prefixOffset) + data.getUint32(at + suffixOffset);

/** Whether a difference refers only to bytes of the new row. Both must lie within `data`. */
export const isValidDifference = (data: DataView, at: number): boolean =>
  rowEnd(data, at) >= at + middleOffset && versionBytes + equalBytesAt(data, at) <= data.getUint32(rowEnd(data, at));

/** Restored rows share blocks, because allocating one costs more than restoring a row. Written bytes never change. */
let restored: { readonly block: Block; length: number } | null = null;

/** The old row of the difference at `at`. */
export function restoreRow(data: DataView, at: number, keyLength: number): RowView {
  const afterAt = rowEnd(data, at);
  const prefixBytes = data.getInt32(at + prefixOffset);
  const suffixBytes = data.getInt32(at + suffixOffset);
  const middleBytes = afterAt - at - middleOffset;
  const sizeBytes = prefixOffset + prefixBytes + middleBytes + suffixBytes;
  if (restored === null || restored.length + sizeBytes > restored.block.bytes.length)
    restored = { block: new Block(Math.max(sizeBytes, logBlockBytes)), length: 0 };
  const { block, length: to } = restored;
  restored.length += sizeBytes;
  block.data.setInt32(to, sizeBytes - valueLengthBytes);
  copyRange(block.data, to + valueLengthBytes, data, at + valueLengthBytes, versionBytes);
  copyRange(block.data, to + prefixOffset, data, afterAt + prefixOffset, prefixBytes);
  copyRange(block.data, to + prefixOffset + prefixBytes, data, at + middleOffset, middleBytes);
  copyRange(block.data, to + sizeBytes - suffixBytes, data, rowEnd(data, afterAt) - suffixBytes, suffixBytes);
  return new RowView(block, to + valueLengthBytes, keyLength);
}
