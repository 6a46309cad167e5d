import { decodeUtf8 } from '@kimberlite/base';
import { isName } from '@kimberlite/kernel';
import type { ByteReader } from './byte-reader.ts';

// A list of names is a count byte, then each name as a length byte and ASCII.

/** Whether `select` accepts the name. */
export const isSelectable = (name: unknown): boolean => name === '$version' || name === '$expiresAt' || isName(name);

/** The names must be valid, and at most 255. */
export const encodeNames = (names: readonly string[]): readonly number[] => [
  names.length,
  ...names.flatMap((name) => [name.length, ...Array.from(name, (letter) => letter.charCodeAt(0))]),
];

/** The caller validates the names. */
export function readNames(reader: ByteReader): readonly string[] {
  const names: string[] = [];
  for (let left = reader.u8(); left > 0 && !reader.failed; left--) {
    names.push(decodeUtf8(reader.bytes, reader.take(reader.u8()), reader.at) ?? '');
  }
  return names;
}

/** Whether there are 1 to `countMax` names, all accepted and none twice. */
export const isNameList = (names: readonly unknown[], countMax: number, accepts: (name: unknown) => boolean): boolean =>
  names.length > 0 && names.length <= countMax && names.every(accepts) && new Set(names).size === names.length;
