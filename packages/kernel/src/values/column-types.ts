import type { ColumnType } from './value.ts';

// Apart from the rules of the types, which a browser bundle needs only if it validates commands.

const inOrder: Readonly<Record<ColumnType, true>> = {
  int: true,
  float: true,
  text: true,
  bool: true,
  bytes: true,
  timestamp: true,
  json: true,
  decimal: true,
  uuid: true,
};

/** A type's index is its byte in compact answers. */
export const columnTypes = Object.keys(inOrder) as readonly ColumnType[];

export const isColumnType = (value: unknown): value is ColumnType => columnTypes.some((type) => type === value);
