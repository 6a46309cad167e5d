import {
  byteStringAt,
  keyLengthAt,
  keyOffset,
  type Memory,
  valueAt,
  valueLengthBytes,
  writeByteString,
} from '@kimberlite/language/packed';
import type { Edit } from '../collections/ordered-map.ts';
import { ByteMap } from './byte-map.ts';
import { checksumBytes, writeChecksum } from './record-checksum.ts';

/** Keys that end in a row's key, mapped to that row key: an index, or a table's rows by expiry. */
export type EntryMap = ByteMap<string>;

/** The value is the length of the part before the row key, and a checksum. */
const lengthBytes = 2;
/** A reused buffer for building an entry. It fits the longest one, which has two keys of `keyBytesMax`. */
const entry = new DataView(new ArrayBuffer(4_096));

export function readRowKey({ data }: Memory, at: number): string {
  const from = at + keyOffset;
  return byteStringAt(data, from + data.getUint16(valueAt(data, at)), from + keyLengthAt(data, at));
}

/** The part of an entry's key before the row key. */
export const readParts = (data: DataView, at: number): string =>
  byteStringAt(data, at + keyOffset, at + keyOffset + data.getUint16(valueAt(data, at)));

export const emptyEntries = (): EntryMap => ByteMap.empty(readRowKey);

/** Adds `key`, which is new and ends in `rowKey`. */
export function addEntry(entries: EntryMap, key: string, rowKey: string, edit: Edit): EntryMap {
  entry.setUint16(0, key.length);
  const end = writeByteString(entry, keyOffset, key);
  entry.setUint32(end, lengthBytes + checksumBytes);
  entry.setUint16(end + valueLengthBytes, key.length - rowKey.length);
  writeChecksum(entry, end + valueLengthBytes + lengthBytes);
  return entries.put(key, entry, 0, edit, true);
}
