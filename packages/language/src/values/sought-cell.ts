import { isInForce } from '@kimberlite/base';
import { toCell } from './cell.ts';
import type { Cell, ColumnType, Value } from './value.ts';

/** Whether a column of this type is searched like text, in lower case. */
export const isSoughtAsText = (type: ColumnType, version: number): boolean =>
  type === 'uuid' && isInForce('uuid-search', version);

/**
 * Converts a condition's operand to the cell that stored cells are compared with. For a uuid column it may be any text:
 * a malformed uuid is no error, but equals no row's value.
 */
export function soughtCell(type: ColumnType, value: Value, version: number): Cell | undefined {
  const cell = toCell(type, value);
  if (cell !== undefined || typeof value !== 'string' || !isSoughtAsText(type, version)) return cell;
  return value.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}
