import { cellEnd, type RowView } from '@kimberlite/language/packed';

function hasSameCell(a: RowView, b: RowView, place: number): boolean {
  const at = a.locate(place);
  const otherAt = b.locate(place);
  if (at < 0 || otherAt < 0) return false;
  const { data } = a.memory;
  const other = b.memory.data;
  const length = cellEnd(data, at) - at;
  if (length !== cellEnd(other, otherAt) - otherAt) return false;
  let i = 0;
  for (; i + 4 <= length; i += 4) if (data.getInt32(at + i, true) !== other.getInt32(otherAt + i, true)) return false;
  for (; i < length; i++) if (data.getUint8(at + i) !== other.getUint8(otherAt + i)) return false;
  return true;
}

/**
 * Whether both rows store the columns at `places`, with equal bytes. If so, any index key made of those columns is
 * equal for both rows.
 */
export function hasSameCells(a: RowView, b: RowView, places: readonly number[]): boolean {
  for (let i = 0; i < places.length; i++) if (!hasSameCell(a, b, places[i] as number)) return false;
  return true;
}
