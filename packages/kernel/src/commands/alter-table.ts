import { assert } from '@kimberlite/base';
import { columnLayout } from '../state/make-table.ts';
import { columnNames, dropped, isDropped } from '../values/columns.ts';
import type { AlterTable } from '../command.ts';
import { Digest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { digestEntity, part, tablePlain } from '../state/entry-digest.ts';
import type { KernelError } from '../error.ts';
import { columnPlacesMax, columnsMax, schemaBytesMax } from '../limits.ts';
import type { DerivedName } from '../rejections/reject-common.ts';
import { tooManyColumns, tooManyDroppedColumns } from '../rejections/reject-quota.ts';
import { rowTooLarge } from '../rejections/reject-row.ts';
import { columnAlreadyExists, columnInUse, columnNotFound } from '../rejections/reject-schema.ts';
import type { TableState } from '../state/state.ts';
import type { Column } from '../values/value.ts';

type Failure = KernelError | undefined;

/** The primary key, index or projection that uses the column at this place, if any. */
function userOf(draft: Draft, table: TableState, place: number): DerivedName | 'primaryKey' | undefined {
  if (table.inKey[place]) return 'primaryKey';
  const index = table.indexes.map((key) => draft.indexOf(key)).find(({ places }) => places.includes(place));
  return index === undefined ? projectionOf(draft, table, place) : { kind: 'index', name: index.name };
}

/** A projection that names the column at this place, if there is one. */
function projectionOf(draft: Draft, table: TableState, place: number): DerivedName | undefined {
  const projection = table.projections.map((key) => draft.projectionOf(key)).find(({ places }) => places.has(place));
  return projection === undefined ? undefined : { kind: 'projection', name: projection.name };
}

function dropColumns(draft: Draft, table: TableState, names: readonly string[], columns: Column[]): Failure {
  for (const name of names) {
    const place = table.places.get(name);
    if (place === undefined) return columnNotFound(table, name, columnNames(table));
    const user = userOf(draft, table, place);
    if (user !== undefined) return columnInUse(table, name, user);
    columns[place] = dropped(columns[place] as Column);
  }
  return undefined;
}

/** A column that a projection uses cannot be renamed, because the projection's stored definition names it. */
function renameColumns(
  draft: Draft,
  table: TableState,
  names: Readonly<Record<string, string>>,
  columns: Column[],
): Failure {
  for (const [from, to] of Object.entries(names)) {
    const place = table.places.get(from);
    if (place === undefined) return columnNotFound(table, from, columnNames(table));
    const user = projectionOf(draft, table, place);
    if (user !== undefined) return columnInUse(table, from, user);
    columns[place] = { ...(columns[place] as Column), name: to };
  }
  return undefined;
}

/** Why a table cannot have these columns. */
function columnsProblem(table: TableState, columns: readonly Column[]): Failure {
  const seen = new Set<string>();
  for (const column of columns) {
    if (isDropped(column)) continue;
    if (seen.has(column.name)) return columnAlreadyExists(table, column.name);
    seen.add(column.name);
  }
  if (seen.size > columnsMax) {
    return tooManyColumns(table.name, columnsMax);
  }
  if (columns.length <= columnPlacesMax) return undefined;
  return tooManyDroppedColumns(table.name, columnPlacesMax);
}

/** Changes only the schema and rewrites no row. `drop` and `rename` refer to the old names. */
export function applyAlterTable(draft: Draft, command: AlterTable): Failure {
  const table = draft.table(command.tenantId, command.table);
  if (table === undefined) return draft.missingTable(command.tenantId, command.table);
  const columns = table.columns.slice();
  const failure =
    dropColumns(draft, table, command.drop ?? [], columns) ??
    renameColumns(draft, table, command.rename ?? {}, columns);
  if (failure !== undefined) return failure;
  columns.push(...(command.add ?? []));
  const problem = columnsProblem(table, columns);
  if (problem !== undefined) return problem;

  const altered: TableState = {
    ...table,
    ...columnLayout(columns, table.keyPlaces),
    edit: draft.edit,
    digest: table.digest.copy(),
  };
  const before = new Digest();
  const after = new Digest();
  const bytes = digestEntity(after, part.table, table.key, tablePlain(altered));
  const growth = bytes - digestEntity(before, part.table, table.key, tablePlain(table));
  if (growth > 0 && bytes > schemaBytesMax) return rowTooLarge(table, 'schema', bytes, schemaBytesMax);
  const full = draft.growthProblem(table.tenantId, growth);
  if (full !== undefined) return full;
  draft.tables = draft.tables.set(table.key, altered, draft.edit);
  draft.forget();
  draft.digest.subtract(before);
  draft.digest.add(after);
  draft.count(table.tenantId, growth);
  assert(draft.table(table.tenantId, table.name) === altered, 'the altered table took the place of the old one');
  return undefined;
}
