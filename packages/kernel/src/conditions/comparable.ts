import type { Cell, ColumnType } from '@kimberlite/language';
import { byteStringAt, decimalKey, int64At, tags, utf8Key } from '@kimberlite/language/packed';

/**
 * A cell in a form that JavaScript's operators compare in key order: a bool is 0 or 1, text, JSON and bytes are byte
 * strings, and a decimal is its key part. Values of one column have one form, except for null, which is the lowest.
 */
export type Comparable = null | number | bigint | string;

export function comparableOf(type: ColumnType, cell: Cell): Comparable {
  if (typeof cell === 'string') return type === 'decimal' ? decimalKey(cell) : utf8Key(cell);
  if (typeof cell === 'boolean') return cell ? 1 : 0;
  if (!(cell instanceof Uint8Array)) return cell;
  return byteStringAt(new DataView(cell.buffer, cell.byteOffset, cell.length), 0, cell.length);
}

/** Reads the packed cell at `at`, which is not a decimal. */
export function comparableAt(data: DataView, at: number): Comparable {
  const tag = data.getUint8(at);
  if (tag === tags.safeInt) return int64At(data, at + 1);
  if (tag === tags.float) return data.getFloat64(at + 1);
  if (tag <= tags.true) return tag === tags.null ? null : tag - tags.false;
  if (tag === tags.largeInt) return data.getBigInt64(at + 1);
  return byteStringAt(data, at + 5, at + 5 + data.getInt32(at + 1));
}

export function compareValues(a: Comparable, b: Comparable): number {
  if (a === null || b === null) return a === b ? 0 : a === null ? -1 : 1;
  return a < b ? -1 : a > b ? 1 : 0;
}
