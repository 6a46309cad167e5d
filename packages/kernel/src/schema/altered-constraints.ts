import { err, ok, type Result } from '@kimberlite/base';
import type { AlterTable, Column, KernelError, Reference, Where } from '@kimberlite/language';
import { conditionsMax, constraintsPerTableMax, renameConditions } from '@kimberlite/language';
import { type Plain, Prepacked } from '@kimberlite/language/packed';
import { whereProblem } from '@kimberlite/language/validation';
import { foldingToStore, isNullable } from '@kimberlite/language/values';
import { parsePath, withPinnedPaths } from '../conditions/json-path.ts';
import type { Draft } from '../draft/draft.ts';
import {
  constraintNotFound,
  invalidConstraint,
  tooManyConditions,
  tooManyConstraints,
} from '../rejections/reject-constraint.ts';
import { columnNotFound } from '../rejections/reject-schema.ts';
import { columnNames, keyNames } from '../rows/columns.ts';
import type { StoredCheck, StoredReference } from '../state/schema-records.ts';
import type { TableState } from '../state/state.ts';
import { inverseRelations } from './relations.ts';

// The references and checks that a table has after an AlterTable.

type Kind = 'reference' | 'check';
type Altered<T> = Result<readonly T[], KernelError>;

function alteredList<Given, Stored extends { readonly name: string }>(
  table: TableState,
  kind: Kind,
  present: readonly Stored[],
  {
    add = {},
    drop = [],
  }: { readonly add: Readonly<Record<string, Given>> | undefined; readonly drop: readonly string[] | undefined },
  store: (name: string, given: Given) => Result<Stored, KernelError>,
): Altered<Stored> {
  const missing = drop.find((name) => !present.some((each) => each.name === name));
  if (missing !== undefined) return err(constraintNotFound(table, kind, missing));
  const list = present.filter(({ name }) => !drop.includes(name));
  for (const name of Object.keys(add).sort()) {
    if (list.some((each) => each.name === name)) return err(invalidConstraint(table, kind, name, ['exists']));
    const stored = store(name, add[name] as Given);
    if (!stored.ok) return stored;
    list.push(stored.value);
  }
  if (list.length > constraintsPerTableMax) return err(tooManyConstraints(table, kind, constraintsPerTableMax));
  return ok(list.sort((a, b) => (a.name < b.name ? -1 : 1)));
}

function storeReference(
  draft: Draft,
  table: TableState,
  name: string,
  given: Reference,
): Result<StoredReference, KernelError> {
  const parent = draft.table(table.tenantId, given.table);
  if (parent === undefined) return err(draft.missingTable(table.tenantId, given.table));
  const unknown = given.columns.find((column) => !table.places.has(column));
  if (unknown !== undefined) return err(columnNotFound(table, unknown, columnNames(table)));
  const places = given.columns.map((column) => table.places.get(column) as number);
  const { onDelete = 'restrict', inverse = null } = given;
  const isTaken =
    inverse !== null &&
    (parent.places.has(inverse) ||
      parent.references.some((each) => each.name === inverse) ||
      inverseRelations(draft, parent).some((each) => each.name === inverse && each.table.name !== table.name));
  if (isTaken) return err(invalidConstraint(table, 'reference', name, ['inverseTaken', parent.name, inverse]));
  const reference = { name, places, table: parent.name, onDelete, inverse };
  const mismatch = typeProblem(table, table.columns, reference, parent);
  return mismatch === undefined ? ok(reference) : err(mismatch);
}

/** Why a reference's columns cannot hold the parent's key. */
export function typeProblem(
  table: TableState,
  columns: readonly Column[],
  { name, places }: StoredReference,
  parent: TableState,
): KernelError | undefined {
  const types = parent.keyPlaces.map((place) => parent.columns[place]?.type);
  if (places.length === types.length && places.every((place, i) => columns[place]?.type === types[i])) return undefined;
  const key = keyNames(parent).map((column, i) => `${column} ${types[i]}`);
  return invalidConstraint(table, 'reference', name, ['keyTypes', parent.name, key.join(', ')]);
}

/** Why a reference does not fit the table's new columns or its other references. */
export function referenceProblem(
  table: TableState,
  columns: readonly Column[],
  references: readonly StoredReference[],
  reference: StoredReference,
): KernelError | undefined {
  const { name, places, onDelete, inverse } = reference;
  if (columns.some((column) => column.name === name)) return invalidConstraint(table, 'reference', name, ['isColumn']);
  const required = places.map((place) => columns[place] as Column).find((column) => !isNullable(column));
  if (onDelete === 'setNull' && required)
    return invalidConstraint(table, 'reference', name, ['notNullable', required.name]);
  const isRival = (other: StoredReference): boolean =>
    (other !== reference && other.table === reference.table && other.inverse === inverse) ||
    (reference.table === table.name && other.name === inverse);
  return inverse !== null && references.some(isRival)
    ? invalidConstraint(table, 'reference', name, ['inverseTaken', reference.table, inverse])
    : undefined;
}

export const alteredReferences = (draft: Draft, table: TableState, command: AlterTable): Altered<StoredReference> =>
  alteredList(
    table,
    'reference',
    table.references,
    { add: command.addReferences, drop: command.dropReferences },
    (name, given) => storeReference(draft, table, name, given),
  );

/** A table's checks share one limit on conditions, which bounds the work for a row. */
export function alteredChecks(
  table: TableState,
  { addChecks, dropChecks }: AlterTable,
  version: number,
): Altered<StoredCheck> {
  // Conditions are plain data, although their interfaces do not declare it.
  const checks = alteredList(table, 'check', table.checks, { add: addChecks, drop: dropChecks }, (name, where) =>
    ok({ name, where: new Prepacked(where as Plain), folding: foldingToStore(where, version) }),
  );
  if (!checks.ok || addChecks === undefined) return checks;
  const allowance = { left: conditionsMax, version };
  const isOver = checks.value.some(({ where }) => whereProblem(where.value(), '', allowance) !== undefined);
  return isOver ? err(tooManyConditions(table, conditionsMax)) : checks;
}

const respell = (table: TableState, columns: readonly Column[], where: Where): Where =>
  renameConditions(where, (name) => {
    const place = table.places.get(name) ?? (parsePath(table, name)?.place as number);
    return (columns[place] as Column).name + name.slice((table.columns[place] as Column).name.length);
  });

/**
 * Rewrites a check's condition after columns have been added or renamed. If a column's name has a dot, JSON paths are
 * first put in brackets, so that a column `meta.city` cannot take over the path `meta.city`.
 */
export function respelledCheck(table: TableState, columns: readonly Column[], check: StoredCheck): StoredCheck {
  const newNames = columns.filter(({ name }, place) => name !== table.columns[place]?.name);
  if (newNames.length === 0) return check;
  const where = check.where.value() as Where;
  const pinned = columns.some(({ name }) => name.includes('.')) ? withPinnedPaths(table, where) : where;
  return { ...check, where: new Prepacked(respell(table, columns, pinned) as Plain) };
}
