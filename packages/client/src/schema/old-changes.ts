import type { Row } from '@kimberlite/kernel';
import type { ConvertChange, TableNow } from '../calls/row-mapping.ts';
import { isNullable } from './columns.ts';
import { applySteps, columnNotFound, missingColumn, type Output } from './convert-output.ts';
import type { TableLayout } from './table-layout.ts';

// A change has the columns that its table had at the time. A defined column that it lacks was either removed before the
// change, which is an error as in any read, or added after it.

/** The value that adding the column gave to the existing rows, as far as the definition tells. */
function addedValue({ definition }: TableLayout, name: string, row: Row, position: number, now?: TableNow): unknown {
  if (now === undefined || position > now.position || !now.columns.has(name))
    throw missingColumn(definition.name, name);
  const column = definition.columns[name];
  const fallback = typeof column === 'object' ? column.default : undefined;
  const mayBeRenamed = Object.keys(row).some((old) => !now.columns.has(old));
  if (!mayBeRenamed && (fallback !== undefined || isNullable(column))) return fallback ?? null;
  const problem = `the change at position ${position} is older than the column "${name}" of table "${definition.name}"`;
  const fix = 'read the table again and watch from that position, or watch the table by its name';
  throw columnNotFound(definition.name, name, `${problem}, and has no value for it; ${fix}`);
}

/** Returns the conversion for the rows of a watch. `now` describes the table when the watch began, if it has older changes. */
export function changeOutput(layout: TableLayout, { own }: Output, now: TableNow | undefined): ConvertChange {
  return (row, position) => {
    let whole = row;
    for (const name of layout.names) {
      if (Object.hasOwn(row, name)) continue;
      const value = addedValue(layout, name, row, position, now);
      const isText = value !== null && layout.types.get(name) === 'decimal';
      whole = { ...whole, [name]: isText ? String(value) : structuredClone(value) } as Row;
    }
    return applySteps(own, whole);
  };
}
