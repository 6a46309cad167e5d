import type { Column } from '@kimberlite/language';
import { isJsonTag, type Packed, tags } from '@kimberlite/language/packed';
import { columnRules } from '@kimberlite/language/values';
import { isDropped } from './columns.ts';

// A column's packing is what a write needs to know of it, resolved once and held in one number. Bit `tag` is set if a
// packed value with that tag can be stored without being decoded. The bits below describe the column.

export const jsonBit = 1 << 16;
export const droppedBit = 1 << 17;
const uuidBit = 1 << 18;
/** Marks a column that holds integers and no null, so that its key part is eight bytes. */
export const wordBit = 1 << 19;

/** Whether a packed value with this tag is a cell of the column as it stands. */
export function isStoredForm({ type, nullable }: Column, tag: number): boolean {
  if (tag === tags.null) return nullable;
  const { cell, isVerbatim } = columnRules[type];
  if (!isVerbatim) return false;
  switch (cell) {
    case 'text':
    case 'decimal':
      return tag === tags.text;
    case 'integer':
      return tag === tags.safeInt || tag === tags.largeInt;
    case 'float':
      return tag === tags.safeInt || tag === tags.float;
    case 'bool':
      return tag === tags.false || tag === tags.true;
    case 'bytes':
      return tag === tags.bytes;
  }
}

function typePacking(column: Column): number {
  const { type } = column;
  let packing = type === 'json' ? jsonBit : type === 'uuid' ? uuidBit : 0;
  if (columnRules[type].cell === 'integer') packing |= wordBit;
  for (const tag of Object.values(tags))
    if (tag !== tags.null && (type === 'json' ? isJsonTag(tag) : isStoredForm(column, tag))) packing |= 1 << tag;
  return packing;
}

const byType: Partial<Record<Column['type'], number>> = {};

export function packingOf(column: Column): number {
  const packing = (byType[column.type] ??= typePacking(column)) | (isDropped(column) ? droppedBit : 0);
  return column.nullable ? (packing & ~wordBit) | (1 << tags.null) : packing;
}

/**
 * Lookup tables for checking a canonical uuid. `byteKinds` says whether a byte is a hex digit or a hyphen, and
 * `uuidKinds` says which of the two each position needs.
 */
const [digit, hyphen] = [1, 2];
const kindOf = (text: string): number => (text === '-' ? hyphen : '0123456789abcdef'.includes(text) ? digit : 0);
const byteKinds = Uint8Array.from({ length: 256 }, (_, byte) => kindOf(String.fromCharCode(byte)));
const uuidKinds = Uint8Array.from('00000000-0000-0000-0000-000000000000', kindOf);

function isCanonicalUuid({ bytes, data }: Packed, at: number): boolean {
  if (bytes[at] !== tags.text || data.getInt32(at + 1) !== uuidKinds.length) return false;
  for (let i = 0; i < uuidKinds.length; i++) if (byteKinds[bytes[at + 5 + i] as number] !== uuidKinds[i]) return false;
  return true;
}

/** Whether the packed value at `at` can be written to a column without being decoded. */
export const staysPacked = (packing: number, packed: Packed, at: number): boolean =>
  ((packing >> (packed.bytes[at] as number)) & 1) === 1 || ((packing & uuidBit) !== 0 && isCanonicalUuid(packed, at));
