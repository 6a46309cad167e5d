import {
  byteStringAt,
  keyOffset,
  type Memory,
  valueAt,
  valueEnd,
  valueLengthBytes,
  writeByteString,
} from '@kimberlite/language/packed';
import type { Edit } from '../storage/collections/ordered-map.ts';
import { ByteMap } from '../storage/pages/byte-map.ts';
import { checksumBytes, writeChecksum } from '../storage/pages/record-checksum.ts';

// The derived maps of an idempotency window. Their keys and values are short byte strings.

const readText = ({ data }: Memory, at: number): string =>
  byteStringAt(data, valueAt(data, at), valueEnd(data, at) - checksumBytes);

export const emptyTextMap = (): ByteMap<string> => ByteMap.empty(readText);

/** A reused buffer for building a record, large enough for the longest idempotency key. */
const record = new DataView(new ArrayBuffer(256));

export function putText(map: ByteMap<string>, key: string, value: string, edit: Edit): ByteMap<string> {
  record.setUint16(0, key.length);
  const keyEnd = writeByteString(record, keyOffset, key);
  record.setUint32(keyEnd, value.length + checksumBytes);
  writeChecksum(record, writeByteString(record, keyEnd + valueLengthBytes, value));
  return map.put(key, record, 0, edit);
}
