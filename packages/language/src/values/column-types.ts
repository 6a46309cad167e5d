import type { Column, ColumnType } from './value.ts';

// The column types have a separate file from their rules, which a browser bundle needs only if it validates commands.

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

const asMicroseconds = 0x8000;

/**
 * A set of column types, with the bit of each type's index. `microseconds` stands for `timestamp`, `int` and `float`,
 * but only in a table that has never been altered.
 */
export const typeSet = (...types: readonly (ColumnType | 'microseconds')[]): number =>
  types.reduce((set, type) => set | (type === 'microseconds' ? asMicroseconds : 1 << columnTypes.indexOf(type)), 0);

/** Whether a set includes the type of a column. */
export const hasType = (set: number, type: ColumnType, isUnaltered: boolean): boolean =>
  ((set >> columnTypes.indexOf(type)) & 1) === 1 ||
  (isUnaltered && (set & asMicroseconds) !== 0 && (type === 'timestamp' || type === 'int' || type === 'float'));

/**
 * The column types that a call expects, by table and column, each as a bit set from `typeSet`. The SDK's typed tables
 * send it, so that a call is rejected instead of misread if a column has another type.
 */
export type ExpectedTypes = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** Whether the column accepts null in a write. */
export const isNullable = ({ nullable, required }: Column): boolean => nullable && required !== true;
