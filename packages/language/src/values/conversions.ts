import { toCell } from './cell.ts';
import type { Cell, ColumnType } from './value.ts';

/**
 * The types that AlterTable can give a column of each type. A value that the new type cannot hold exactly is a
 * violation.
 */
export const conversions: Readonly<Record<ColumnType, readonly ColumnType[]>> = {
  int: ['float', 'decimal', 'text'],
  float: ['decimal'],
  text: ['decimal', 'uuid'],
  bool: [],
  bytes: [],
  timestamp: [],
  json: [],
  decimal: ['text'],
  uuid: ['text'],
};

/** Undefined if the new type cannot hold the value. */
export function convertCell(from: ColumnType, to: ColumnType, cell: Cell): Cell | undefined {
  if (from === to || cell === null) return cell;
  return to === 'text' ? String(cell) : toCell(to, cell);
}
