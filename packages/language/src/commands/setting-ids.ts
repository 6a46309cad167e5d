import type { Plain } from '../packed/packed.ts';
import type { Reference } from './command.ts';
import type { Where } from '../queries/query-types.ts';
import { digestOf } from '../queries/result-digest.ts';
import { toCell } from '../values/cell.ts';
import { isNullable } from '../values/column-types.ts';
import type { Column, ColumnType } from '../values/value.ts';

// A setting is a column, a reference or a check, with its name. Its id is the same in a stored table and in a validated
// command. Tables store these ids and the SDK computes them, so the way they are computed must not change.

export function columnId(column: Column): number {
  const { name, type, default: given = null, generated = null, values } = column;
  const fallback = given === null ? null : (toCell(type, given) ?? null);
  return digestOf(['column', name, type, isNullable(column), fallback, generated, values ? [...values].sort() : null]);
}

/** An id that depends only on a column's name and type, whatever its other settings are. */
export const columnTypeId = (name: string, type: ColumnType): number => digestOf(['type', name, type]);

/** Stands for a name that a column had before it was renamed. */
export const renamedId = (name: string): number => digestOf(['renamed', name]);

export const referenceId = (name: string, { columns, table, onDelete = 'restrict', inverse }: Reference): number =>
  digestOf(['reference', name, columns, table, onDelete, inverse ?? null]);

export const checkId = (name: string, where: Where): number => digestOf(['check', name, where as Plain]);
