import { columnRules } from '@kimberlite/language/values';
import type { ColumnType, Row, Value } from '@kimberlite/language';
import { renamedId } from '@kimberlite/language/commands';
import type { OnLoose } from '../calls/loose-values.ts';
import type { ConvertChange, TableNow } from '../calls/row-mapping.ts';
import { readsAsMicroseconds } from './compatible-types.ts';
import { applySteps, columnNotFound, missingColumn, type Output, unreadable } from './convert-output.ts';
import type { TableLayout } from './table-layout.ts';
import { timestampOf } from './time-conditions.ts';

// A change has the columns that its table had at the time. A defined column that it lacks was either added between the
// change and the start of the watch, or is missing as in any read.

/** The value that adding the column gave to the existing rows, as far as the definition tells. */
function addedValue(layout: TableLayout, name: string, row: Row, position: number, now: TableNow): unknown {
  const { definition, types, required } = layout;
  const column = definition.columns[name];
  const fallback = (typeof column === 'object' ? column.default : undefined) ?? null;
  const mayBeRenamed = Object.keys(row).some((old) => !now.columns.has(old));
  if (mayBeRenamed || (fallback === null && required.has(name))) {
    const problem = `the change at position ${position} is older than the column "${name}" of table "${definition.name}"`;
    const fix = 'read the table again and watch from that position, or watch the table by its name';
    throw columnNotFound(definition.name, name, `${problem}, and has no value for it; ${fix}`);
  }
  if (fallback instanceof Date) return timestampOf(fallback, name);
  const type = types.get(name) as ColumnType;
  return structuredClone(fallback === null || type === 'json' ? fallback : columnRules[type].toCell(fallback as Value));
}

/**
 * Returns the conversion for the changes of one watch, in their order. `now` describes the table when the watch began.
 */
export function changeOutput(layout: TableLayout, { own, ownOrNull }: Output, now: TableNow): ConvertChange {
  const table = layout.definition.name;
  const renamed = new Set(layout.names.filter((name) => renamedId(name) in now.replaced));
  let previous: object = Object.fromEntries([...now.columns.keys()].map((name) => [name, true]));
  // Guess that a column was renamed if it disappeared just as another appeared. A change does not say why a column has
  // gone.
  const mayBeRenamed = (name: string, row: Row): boolean =>
    renamed.has(name) ||
    (Object.hasOwn(previous, name) && Object.keys(row).some((each) => !Object.hasOwn(previous, each)));
  const completed = (row: Row, position: number): Row => {
    let whole = row;
    for (const name of layout.names) {
      if (Object.hasOwn(row, name)) continue;
      if (position <= now.position && now.columns.has(name))
        whole = { ...whole, [name]: addedValue(layout, name, row, position, now) } as Row;
      else if (layout.required.has(name) || mayBeRenamed(name, row)) throw missingColumn(table, name);
    }
    return whole;
  };
  // Accept a value that the definition does not allow, such as a null, only if the stored column allowed it when the
  // watch began. If it did not, the table has been altered since, and the definition is outdated.
  const isUnaltered = Object.keys(now.replaced).length === 0;
  const firstType = (name: string): string | undefined => now.columns.get(name)?.replace('?', '');
  const onLoose: OnLoose = ({ column, isNull, error }) => {
    const wasLoose = isNull
      ? now.columns.get(column)?.endsWith('?')
      : now.columns.has(column) && firstType(column) !== layout.types.get(column);
    if (!isUnaltered || wasLoose !== true) throw error();
  };
  const isRetyped = (name: string, type: ColumnType): boolean =>
    !isUnaltered || firstType(name) !== type || !readsAsMicroseconds(layout.columns.get(name)?.sets, type);
  return ({ before, after, types, position }) => {
    if (before === null && after === null) return { before, after };
    const confused = layout.confusedColumn(types, isRetyped);
    if (confused !== undefined) throw unreadable(table, confused, String(layout.types.get(confused)), 'another type');
    const rows = {
      // Accept nulls in `before`, because a backfill replaces the nulls of a column that the definition already
      // requires.
      before: before && applySteps(ownOrNull, completed(before, position), onLoose),
      after: after && applySteps(own, completed(after, position), onLoose),
    };
    previous = types;
    return rows;
  };
}
