import { bytesEqual, err, ok, type Result } from '@kimberlite/base';
import type { AlterTable, Cell, Column, ColumnChange, KernelError } from '@kimberlite/language';
import { columnPlacesMax, columnsMax } from '@kimberlite/language';
import { pack } from '@kimberlite/language/packed';
import type { DerivedName } from '@kimberlite/language/rejections';
import { conversions, convertCell, isNullable, keptValue, toCell } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { type ChangeProblem, invalidChange, tableBusy } from '../../rejections/reject-constraint.ts';
import { tooManyColumns, tooManyDroppedColumns } from '../../rejections/reject-quota.ts';
import { wrongValueType } from '../../rejections/reject-row.ts';
import { columnAlreadyExists, columnInUse, columnNotFound } from '../../rejections/reject-schema.ts';
import { columnNames, dropped, isDropped } from '../../rows/columns.ts';
import {
  alteredChecks,
  alteredReferences,
  referenceProblem,
  respelledCheck,
} from '../../schema/altered-constraints.ts';
import { isReferenceIndex } from '../../schema/relations.ts';
import { withSchema } from '../../schema/schema.ts';
import type { Schema } from '../../state/schema-records.ts';
import type { TableState } from '../../state/state.ts';
import { alterSchema } from './alteration.ts';

type Failure = KernelError | undefined;

/** The constraints that a table keeps or gains. */
type Constraints = Omit<Schema, 'columns'>;

function referenceOf(references: Constraints['references'], place: number): DerivedName | undefined {
  const reference = references.find(({ places }) => places.includes(place));
  return reference && { kind: 'reference', name: reference.name };
}

/** What uses the column at this place, if anything does. */
function userOf(
  draft: Draft,
  table: TableState,
  kept: Constraints,
  place: number,
): DerivedName | 'primaryKey' | undefined {
  if (table.inKey[place]) return 'primaryKey';
  const indexes = table.indexes.map((key) => draft.indexOf(key));
  const index = indexes.find((each) => !isReferenceIndex(each) && each.places.includes(place));
  if (index !== undefined) return { kind: 'index', name: index.name };
  const check = table.rules?.checks.find(
    ({ name, places }) => places.includes(place) && kept.checks.some((each) => each.name === name),
  );
  if (check !== undefined) return { kind: 'check', name: check.name };
  return projectionOf(draft, table, place) ?? referenceOf(kept.references, place);
}

/** A projection that names the column at this place, if there is one. */
function projectionOf(draft: Draft, table: TableState, place: number): DerivedName | undefined {
  const projection = table.projections.map((key) => draft.projectionOf(key)).find(({ places }) => places.has(place));
  return projection === undefined ? undefined : { kind: 'projection', name: projection.name };
}

function textIndexOf(draft: Draft, table: TableState, place: number): DerivedName | undefined {
  const index = table.indexes
    .map((key) => draft.indexOf(key))
    .find(({ search, places }) => search && places.includes(place));
  return index && { kind: 'index', name: index.name };
}

function dropColumns(
  draft: Draft,
  table: TableState,
  kept: Constraints,
  names: readonly string[],
  columns: Column[],
): Failure {
  for (const name of names) {
    const place = table.places.get(name);
    if (place === undefined) return columnNotFound(table, name, columnNames(table));
    const user = userOf(draft, table, kept, place);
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

/**
 * Applies the command's changes of column definitions to `columns`. It rejects a change of encoding where a projection,
 * a reference or a text index depends on the old one.
 */
function changeColumns(
  draft: Draft,
  table: TableState,
  kept: Constraints,
  command: AlterTable,
  columns: Column[],
): Failure {
  for (const [name, change] of Object.entries(command.change ?? {})) {
    const place = table.places.get(name);
    if (place === undefined) return columnNotFound(table, name, columnNames(table));
    const changed = changedColumn(table, place, change);
    if (!changed.ok) return changed.error;
    const [before, after] = [columns[place] as Column, changed.value];
    const user =
      (before.type !== after.type || before.nullable !== after.nullable
        ? projectionOf(draft, table, place)
        : undefined) ??
      (before.type === after.type
        ? undefined
        : (referenceOf([...table.references, ...kept.references], place) ?? textIndexOf(draft, table, place)));
    if (user !== undefined) return columnInUse(table, name, user);
    columns[place] = after;
  }
  return undefined;
}

/**
 * The table's schema after the AlterTable. The command's `drop` and `rename` use the column names from before the
 * command.
 */
function alteredSchema(draft: Draft, table: TableState, command: AlterTable): Result<Schema, KernelError> {
  const references = alteredReferences(draft, table, command);
  if (!references.ok) return references;
  const checks = alteredChecks(table, command, draft.version);
  if (!checks.ok) return checks;
  const kept = { references: references.value, checks: checks.value };
  const columns = [...table.columns, ...(command.add ?? [])];
  let failure =
    dropColumns(draft, table, kept, command.drop ?? [], columns) ??
    renameColumns(draft, table, command.rename ?? {}, columns) ??
    changeColumns(draft, table, kept, command, columns) ??
    columnsProblem(table, columns);
  for (const reference of kept.references) failure ??= referenceProblem(table, columns, kept.references, reference);
  if (failure !== undefined) return err(failure);
  return ok({ ...kept, columns, checks: kept.checks.map((check) => respelledCheck(table, columns, check)) });
}

/** Alters the table, or starts a background alteration. It leaves the command's result unset. */
export function alterTable(draft: Draft, command: AlterTable): Failure {
  const table = draft.table(command.tenantId, command.table);
  if (table === undefined) return draft.missingTable(command.tenantId, command.table);
  if (table.alteration !== null) return tableBusy(table, table.alteration.created);
  const schema = alteredSchema(draft, table, command);
  const altered = schema.ok ? withSchema(table, schema.value, draft.version) : schema;
  return altered.ok ? alterSchema(draft, table, altered.value, command) : altered.error;
}

export function applyAlterTable(draft: Draft, command: AlterTable): Failure {
  const failure = alterTable(draft, command);
  if (
    failure === undefined &&
    (command.change ?? command.addReferences ?? command.addChecks ?? command.purge) !== undefined
  ) {
    draft.context.result = { state: draft.table(command.tenantId, command.table)?.alteration ? 'building' : 'ready' };
  }
  return failure;
}

function shapeProblem(table: TableState, place: number, change: ColumnChange): ChangeProblem | undefined {
  const column = table.columns[place] as Column;
  const { type = column.type, nullable, values } = change;
  if (table.inKey[place] && (type !== column.type || nullable === true)) return ['inKey'];
  if (column.generated !== undefined && (type !== column.type || (change.default ?? null) !== null))
    return ['generated'];
  if (type !== column.type && !conversions[column.type].includes(type)) {
    return ['conversion', column.type, type, conversions[column.type].join(', ')];
  }
  return values != null && type !== 'text' ? ['notText'] : undefined;
}

/** The default after the change as a cell: null if there is none. */
function defaultAfter(table: TableState, column: Column, change: ColumnChange): Result<Cell, KernelError> {
  const { type = column.type, default: given } = change;
  if (given === null) return ok(null);
  if (given !== undefined) {
    const cell = toCell(type, given);
    return cell === undefined ? err(wrongValueType(table, { ...column, type }, given)) : ok(cell);
  }
  const old = column.default ?? null;
  const cell = old === null ? null : convertCell(column.type, type, toCell(column.type, old) as Cell);
  return cell === undefined ? err(invalidChange(table, column.name, ['default'])) : ok(cell);
}

/**
 * The column at this place after a change. Rows stored before the column was added keep reading as its earlier default,
 * even if the default changes.
 */
function changedColumn(table: TableState, place: number, change: ColumnChange): Result<Column, KernelError> {
  const column = table.columns[place] as Column;
  const { name, generated } = column;
  const problem = shapeProblem(table, place, change);
  if (problem !== undefined) return err(invalidChange(table, name, problem));
  const fallback = defaultAfter(table, column, change);
  if (!fallback.ok) return fallback;
  const { type = column.type, nullable: takesNull = isNullable(column) } = change;
  const { values = type === 'text' ? (column.values ?? null) : null } = change;
  if (values !== null && fallback.value !== null && !values.includes(fallback.value as string)) {
    return err(invalidChange(table, name, ['default']));
  }
  const nullable = column.nullable || takesNull;
  const rekeyed = (column.rekeyed ?? 0) + (type !== column.type || nullable !== column.nullable ? 1 : 0);
  const unstored = table.defaults[place];
  // Convert the value that is shown for rows older than the column. If that fails, only rows in history lose it,
  // because a change of type stores a cell in every current row.
  const shown = unstored === undefined ? undefined : convertCell(column.type, type, unstored);
  const keepsShown = shown === undefined || bytesEqual(pack(shown), pack(fallback.value));
  return ok({
    name,
    type,
    nullable,
    ...(fallback.value !== null && { default: keptValue(type, fallback.value) }),
    ...(generated !== undefined && { generated }),
    ...(values !== null && { values }),
    ...(nullable && !takesNull && { required: true }),
    ...(rekeyed > 0 && { rekeyed }),
    ...(!keepsShown && { original: keptValue(type, shown) }),
  });
}
