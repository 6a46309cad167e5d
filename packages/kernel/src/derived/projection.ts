import { assert, ok, type Result } from '@kimberlite/base';
import { compileGrouping, type Grouping } from './aggregate.ts';
import { makeTable } from '../state/make-table.ts';
import { cellsAt } from '../values/columns.ts';
import { type Derived, includes } from './background-build.ts';
import type { Draft } from '../state/draft.ts';
import type { KernelError } from '../error.ts';
import { emptyGroupBytes, Group, longestKey } from './group.ts';
import { indexPartsKey } from './index-entry.ts';
import { keyBytesMax } from '../limits.ts';
import { type Edit, OrderedMap } from '../collections/ordered-map.ts';
import { type Plain, Prepacked } from '../codec/packed.ts';
import { Matcher } from '../query/matcher.ts';
import { compileWhere, placesIn, type Predicate } from '../query/where-operators.ts';
import type { Aggregates, Where } from '../query/query-types.ts';
import { rowTooLarge } from '../rejections/reject-row.ts';
import type { TableState } from '../state/state.ts';
import type { StoredRow } from '../values/value.ts';

// Projections: groups of a table's rows that are kept up with every write. Only the definition is encoded; the groups
// are made of the rows, again while a state is read.

export type GroupTable = TableState<OrderedMap<StoredRow>>;

/** What a projection is, as its command says it. */
export interface ProjectionParts {
  readonly name: string;
  readonly where: Where | undefined;
  readonly groupBy: readonly string[];
  readonly aggregates: Aggregates;
}

/** A projection. Key: `namedKey(tenantId, name)`. */
export interface ProjectionState extends Derived, Omit<ProjectionParts, 'where'> {
  edit: Edit | null;
  /**
   * As it is encoded: an empty record takes a few bytes there and more than fifty as an object, and each command that takes the
   * projection further hashes it anew.
   */
  readonly where: Prepacked | undefined;
  readonly grouping: Grouping;
  /** Places of the columns it names. */
  readonly places: ReadonlySet<number>;
  readonly predicate: Predicate;
  /** Derived: its groups, as the table that queries see. */
  view: GroupTable;
  /** Derived: bytes of its groups. */
  groupBytes: number;
}

/** Groups, of which there are none yet, as a table that queries see. */
export const groupTable = (
  { by, columns }: Grouping,
  named: Pick<TableState, 'tenantId' | 'name' | 'created'>,
): GroupTable => {
  const { tenantId, name, created } = named;
  return makeTable({ tenantId, name, columns, keyPlaces: by.map((_, i) => i), created }, OrderedMap.empty<StoredRow>());
};

/** All rows together are a group also where there are none: their count is 0. */
export function withGroupOfAll(groups: GroupTable, grouping: Grouping): GroupTable {
  if (grouping.by.length > 0 || groups.rows.size > 0) return groups;
  return { ...groups, rows: groups.rows.set('', Group.around(grouping, [], groups.created, null)) };
}

/** A projection without groups, or why the table cannot have it. */
export function makeProjection(
  table: TableState,
  parts: ProjectionParts,
  derived: Derived,
  version?: number,
): Result<ProjectionState, KernelError> {
  const grouping = compileGrouping(table, parts.groupBy, parts.aggregates);
  if (!grouping.ok) return grouping;
  const predicate = compileWhere(table, parts.where ?? {}, version);
  if (!predicate.ok) return predicate;
  const view = groupTable(grouping.value, { ...derived, name: parts.name });
  return ok({
    ...parts,
    ...derived,
    // Conditions are plain data by their definition; only their interfaces do not say so to the compiler.
    where: parts.where && new Prepacked(parts.where as Plain),
    edit: null,
    grouping: grouping.value,
    places: new Set([...grouping.value.places, ...placesIn(predicate.value)]),
    predicate: predicate.value,
    view,
    groupBytes: 0,
  });
}

const isShown = ({ where, predicate }: ProjectionState, table: TableState, row: StoredRow): boolean =>
  where === undefined || new Matcher(predicate, table).matches(row);

/** Puts a row into its group, or takes it out. The projection is the edit's own. */
export function changeGroup(
  projection: ProjectionState,
  table: TableState,
  row: StoredRow,
  by: 1 | -1,
  edit: Edit,
): void {
  if (!isShown(projection, table, row)) return;
  const { grouping, view, created } = projection;
  const key = indexPartsKey(table, grouping.by, row);
  const cells = cellsAt(table, row, grouping.places);
  const found = view.rows.get(key);
  assert(found === undefined || found instanceof Group, 'a projection has groups');
  const group = found?.own(edit) ?? Group.around(grouping, cells, created, edit);
  projection.groupBytes += group.change(cells, by);
  if (found === undefined) projection.groupBytes += emptyGroupBytes(grouping, key);
  if (group.size === 0) projection.groupBytes -= emptyGroupBytes(grouping, key);
  assert(group.size >= 0 && projection.groupBytes >= 0, 'only what was added is taken away');
  view.rows = group.size === 0 ? view.rows.delete(key, edit) : view.rows.set(key, group, edit);
}

/** Bytes that a row would add to a projection, or why it cannot be in it. Takes it out of no other group. */
export function groupGrowth(projection: ProjectionState, table: TableState, row: StoredRow): number | KernelError {
  if (!isShown(projection, table, row)) return 0;
  const { grouping, view, name } = projection;
  const key = indexPartsKey(table, grouping.by, row);
  const cells = cellsAt(table, row, grouping.places);
  const longest = Math.max(key.length, longestKey(grouping, cells));
  if (longest > keyBytesMax) return rowTooLarge(table, { kind: 'projection', name }, longest, keyBytesMax);
  const found = view.rows.get(key);
  if (found instanceof Group) return found.growth(cells);
  const group = Group.around(grouping, cells, 0, null);
  return emptyGroupBytes(grouping, key) + group.growth(cells);
}

/** Bytes that the projections of a table need for a row that is to be written, or why one cannot have it. */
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

/** After a write: the row moves from its old group to its new one; null: it was not there, or is gone. */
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
    if (old !== null && includes(projection, key, old.version)) changeGroup(projection, table, old, -1, draft.edit);
    if (row !== null && includes(projection, key, row.version)) changeGroup(projection, table, row, 1, draft.edit);
    draft.count(table.tenantId, projection.groupBytes - groupBytes);
  }
}
