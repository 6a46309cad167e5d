import { type Column, type ColumnType, replacedSettingsMax, type Where } from '@kimberlite/language';
import { checkId, columnId, columnTypeId, referenceId, renamedId } from '@kimberlite/language/commands';
import { digestOf } from '@kimberlite/language/queries';
import { isDropped } from '../rows/columns.ts';
import type { ReplacedSetting, Schema } from '../state/schema-records.ts';
import type { TableState } from '../state/state.ts';

// A table remembers the settings that it no longer has, so that `migrate` can tell an older definition from a newer
// one.

/**
 * The id that is added to a table's `replaced` list when the column at `place` is dropped. A dropped column without
 * this id is treated as dropped before protocol version 4, although the id may also have been trimmed from a full list.
 */
const placeId = (place: number): number => digestOf(['place', place]);

function settingIds({ columns, references, checks }: Schema): readonly number[] {
  return [
    ...columns.flatMap((column, place) => (isDropped(column) ? [] : [columnId(column), placeId(place)])),
    ...references.map(({ name, places, table, onDelete, inverse }) => {
      const names = places.map((place) => (columns[place] as Column).name);
      return referenceId(name, { columns: names, table, onDelete, ...(inverse !== null && { inverse }) });
    }),
    ...checks.map(({ name, where }) => checkId(name, where.value() as Where)),
  ];
}

/** The table's replaced settings once it has the schema `next`, oldest first. */
export function replacedAfter(table: TableState, next: Schema, position: number): readonly ReplacedSetting[] {
  const kept = new Set(settingIds(next));
  const gone = new Set(settingIds(table).filter((id) => !kept.has(id)));
  const names = new Set(next.columns.map(({ name }) => name));
  for (const name of names) kept.add(renamedId(name));
  for (const [name, place] of table.places) {
    if (!names.has(name) && !isDropped(next.columns[place] as Column)) gone.add(renamedId(name));
  }
  const earlier = table.replaced.filter(([id]) => !gone.has(id) && !kept.has(id));
  return [...earlier, ...[...gone].map((id) => [id, position] as const)].slice(-replacedSettingsMax);
}

/**
 * The `replaced` column of `$tables`: for each setting id, the position at which it was replaced. A column that was
 * dropped before protocol version 4 left only its type. Any later column may have reused its name, so each is listed as
 * having had that type.
 */
export function showReplaced({ replaced, columns, created }: TableState): Readonly<Record<string, number>> {
  const shown = new Map(replaced);
  const droppedTypes = new Set<ColumnType>();
  for (const [place, column] of columns.entries()) {
    if (!isDropped(column)) {
      for (const type of droppedTypes) if (type !== column.type) shown.set(columnTypeId(column.name, type), created);
    } else if (!shown.has(placeId(place))) droppedTypes.add(column.type);
  }
  return Object.fromEntries(shown);
}

/** Whether the table still has every setting that it ever had, so that no definition of it can be outdated. */
export const isUnaltered = (table: TableState): boolean =>
  table.replaced.length === 0 && (!table.columns.some(isDropped) || Object.keys(showReplaced(table)).length === 0);
