import { assert, ok, type Result } from '@kimberlite/base';
import { type Cell, type KernelError, keyBytesMax, type StoredRow } from '@kimberlite/language';
import { type Plain, Prepacked } from '@kimberlite/language/packed';
import { compileGrouping, type Grouping } from '../aggregates/aggregate.ts';
import { GroupRows } from '../aggregates/group-rows.ts';
import { type CellMap, emptyGroup, longestKey, readCells, shownCells } from '../aggregates/group.ts';
import { compileWhere } from '../conditions/compile-where.ts';
import { Matcher } from '../conditions/matcher.ts';
import { placesIn } from '../conditions/predicate.ts';
import type { Draft } from '../draft/draft.ts';
import { rowTooLarge } from '../rejections/reject-row.ts';
import { cellsAt } from '../rows/columns.ts';
import { type Derived, includes, type ProjectionParts, type ProjectionState } from '../state/derived.ts';
import { makeTable } from '../state/make-table.ts';
import type { QueryTable, TableState } from '../state/state.ts';
import { type Edit, OrderedMap } from '../storage/collections/ordered-map.ts';
import { indexPartsKey } from './index-entry.ts';

// A projection is a set of groups that is updated with every write to its table. Segments hold the groups. The flat
// encoding holds only the definition, and decoding rebuilds the groups from the rows.

export type GroupTable = TableState<OrderedMap<StoredRow>>;

/** An empty set of groups, as a table that queries can read. */
export const groupTable = (
  { by, columns }: Grouping,
  named: Pick<TableState, 'tenantId' | 'name' | 'created'>,
): GroupTable => {
  const { tenantId, name, created } = named;
  return makeTable({ tenantId, name, columns, keyPlaces: by.map((_, i) => i), created }, OrderedMap.empty<StoredRow>());
};

/** Without `groupBy` there is always one group, even for an empty table. Its count is then 0. */
export function withGroupOfAll(groups: QueryTable, grouping: Grouping): QueryTable {
  if (grouping.by.length > 0 || groups.rows.size > 0) return groups;
  const row = { version: groups.created, cells: shownCells(grouping, emptyGroup(grouping, [])) };
  return { ...groups, rows: OrderedMap.empty<StoredRow>().set('', row) };
}

/** Creates a projection without groups. Fails if the definition does not fit the table. */
export function makeProjection(
  table: TableState,
  parts: ProjectionParts,
  derived: Derived,
  version?: number,
): Result<ProjectionState, KernelError> {
  const grouping = compileGrouping(table, parts.groupBy, parts.aggregates);
  if (!grouping.ok) return grouping;
  const predicate = compileWhere(table, parts.where ?? {}, version, parts.folding ?? 'partial');
  if (!predicate.ok) return predicate;
  const rows = new GroupRows(grouping.value, derived.created);
  const view = { ...groupTable(grouping.value, { ...derived, name: parts.name }), rows };
  return ok({
    ...parts,
    ...derived,
    // Conditions are plain data, although their interfaces do not declare it.
    where: parts.where && new Prepacked(parts.where as Plain),
    edit: null,
    grouping: grouping.value,
    places: new Set([...grouping.value.places, ...placesIn(predicate.value)]),
    predicate: predicate.value,
    view,
    groupBytes: 0,
  });
}

/** The maps that hold a projection's content. */
export const projectionMaps = ({ view: { rows } }: ProjectionState): readonly [CellMap, CellMap] => [
  rows.groups,
  rows.frequencies,
];

/** Gives a new projection its stored maps. `index` is a map's place in `projectionMaps`. */
export function openProjectionMaps(
  { view: { rows } }: ProjectionState,
  open: (index: 0 | 1, read: typeof readCells) => CellMap,
): void {
  rows.groups = open(0, readCells);
  rows.frequencies = open(1, readCells);
}

const isShown = ({ where, predicate }: ProjectionState, table: TableState, row: StoredRow): boolean =>
  where === undefined || new Matcher(predicate, table).matches(row);

/** Adds a row to its group, or removes it. The edit must own the projection. */
export function changeGroup(
  projection: ProjectionState,
  table: TableState,
  row: StoredRow,
  by: 1 | -1,
  edit: Edit,
): void {
  moveRow(projection, table, by === 1 ? null : row, by === 1 ? row : null, edit);
}

/** A row's group and the cells that the group reads, or null if the projection does not show the row. */
export function memberOf(
  projection: ProjectionState,
  table: TableState,
  row: StoredRow | null,
): { readonly key: string; readonly cells: readonly Cell[] } | null {
  if (row === null || !isShown(projection, table, row)) return null;
  const { by, places } = projection.grouping;
  return { key: indexPartsKey(table, by, row), cells: cellsAt(table, row, places) };
}

function moveRow(
  projection: ProjectionState,
  table: TableState,
  old: StoredRow | null,
  row: StoredRow | null,
  edit: Edit,
): void {
  const { rows } = projection.view;
  const from = memberOf(projection, table, old);
  const to = memberOf(projection, table, row);
  if (from !== null && from.key === to?.key) projection.groupBytes += rows.replace(to.key, from.cells, to.cells, edit);
  else {
    if (from !== null) projection.groupBytes += rows.change(from.key, from.cells, -1, edit);
    if (to !== null) projection.groupBytes += rows.change(to.key, to.cells, 1, edit);
  }
  assert(projection.groupBytes >= 0, 'only what was added is taken away');
}

/** Bytes that a row would add to a projection, or why it is rejected. Ignores what its previous version would free. */
export function groupGrowth(projection: ProjectionState, table: TableState, row: StoredRow): number | KernelError {
  const member = memberOf(projection, table, row);
  if (member === null) return 0;
  const { grouping, view, name } = projection;
  const { key, cells } = member;
  const longest = Math.max(key.length, longestKey(grouping, cells));
  if (longest > keyBytesMax) return rowTooLarge(table, { kind: 'projection', name }, longest, keyBytesMax);
  return view.rows.growth(key, cells);
}

/** Bytes that writing a row would add to the table's projections, or why one of them rejects it. */
export function projectionsGrowth(draft: Draft, table: TableState, key: string, row: StoredRow): number | KernelError {
  let bytes = 0;
  for (const name of table.projections) {
    const projection = draft.projectionOf(name);
    const growth = includes(projection, key, row.version) ? groupGrowth(projection, table, row) : 0;
    if (typeof growth !== 'number') return growth;
    bytes += growth;
  }
  return bytes;
}

/**
 * Moves a written row from its old group to its new one. The old row is null for an insert, the new one for a delete.
 */
export function moveInProjections(
  draft: Draft,
  table: TableState,
  key: string,
  old: StoredRow | null,
  row: StoredRow | null,
): void {
  for (const name of table.projections) {
    const projection = draft.ownProjection(draft.projectionOf(name));
    const { groupBytes } = projection;
    const from = old !== null && includes(projection, key, old.version) ? old : null;
    const to = row !== null && includes(projection, key, row.version) ? row : null;
    moveRow(projection, table, from, to, draft.edit);
    draft.count(table.tenantId, projection.groupBytes - groupBytes);
  }
}
