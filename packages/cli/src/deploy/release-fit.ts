import {
  type ColumnShape,
  columnShape,
  describeCheck,
  describeReference,
  renameColumn,
  type TableShape,
  tableShape,
  type WantedTable,
} from '@kimberlite/client/embedded';
import type { Row } from '@kimberlite/kernel';
import type { PlannedTables } from './planned-tables.ts';

// Compares a release's definition of a table with the stored table, to predict which of its calls would fail. The
// release's code is not analysed, so the definition stands for what it reads and writes.

export interface Misfit {
  /** The problem, worded to follow the release's name, such as "cannot find the table users". */
  readonly text: string;
  /**
   * Whether the mismatch breaks the release. If false it is only a warning, as for a new constraint that rejects just
   * the calls which violate it.
   */
  readonly isConflict: boolean;
}

/**
 * `outgoing` code has written the rows, and is about to be replaced. `incoming` code finds rows that other code has
 * written.
 */
export type Role = 'outgoing' | 'incoming';

/**
 * Maps each column name in a release's definition to the stored column's name, which differs after a rename. A column
 * that the release cannot reach has no entry.
 */
export type Binding = ReadonlyMap<string, string>;

export const conflict = (text: string): Misfit => ({ text, isConflict: true });
const warning = (text: string): Misfit => ({ text, isConflict: false });
export const missingColumn = (table: string, column: string): Misfit =>
  conflict(`cannot find the column ${table}.${column}`);

/**
 * Pairs of a defined type and a stored type that are compatible: the stored type takes every value of the defined one,
 * and compares them alike.
 */
const widenings = ['int float', 'int decimal', 'float decimal', 'uuid text'];
/** Further pairs of a defined and a stored type. A migration accepts them, because `import` infers the stored type. */
const tolerated = ['text uuid', 'float decimal'];

const needsValue = (column: ColumnShape): boolean =>
  !column.nullable && column.default === null && column.generated === null;

function* columnMisfits(name: string, defined: ColumnShape, stored: ColumnShape, role: Role): Iterable<Misfit> {
  const types = `${defined.type} ${stored.type}`;
  if (defined.type !== stored.type && !(role === 'outgoing' && widenings.includes(types)))
    yield (tolerated.includes(types) ? warning : conflict)(`expects ${defined.type} in ${name}, not ${stored.type}`);
  // For outgoing code, a stricter rule is only a warning. A deploy applies the rule only if all rows that this code has
  // written obey it.
  const stricter = role === 'outgoing' ? warning : conflict;
  if (defined.nullable && !stored.nullable) yield stricter(`cannot write null to ${name}`);
  if (defined.default !== null && needsValue(stored)) yield conflict(`relies on a default for ${name}`);
  if (stored.values !== null && !defined.values?.every((value) => stored.values?.includes(value)))
    yield stricter(`can write only ${stored.values.map((value) => JSON.stringify(value)).join(', ')} to ${name}`);
  if (role === 'incoming' && stored.nullable && !defined.nullable)
    yield conflict(`cannot read rows that have null in ${name}`);
}

/**
 * The definition with its columns under their stored names. Two names may be swapped, so each goes through a temporary
 * one.
 */
function storedForm({ create }: WantedTable, binding: Binding): TableShape {
  const shape = tableShape(create as unknown as Row);
  const moved = [...binding].filter(([name, stored]) => name !== stored);
  for (const [name] of moved) renameColumn(shape, name, `\0${name}`);
  for (const [name, stored] of moved) renameColumn(shape, `\0${name}`, stored);
  return shape;
}

function* constraintMisfits(table: string, defined: TableShape, stored: TableShape): Iterable<Misfit> {
  for (const name of defined.references.keys())
    if (!stored.references.has(name)) yield conflict(`cannot follow the reference ${table}.${name}`);
  for (const [name, reference] of stored.references) {
    const own = defined.references.get(name);
    if (own && (own.table !== reference.table || (own.inverse ?? reference.inverse) !== reference.inverse))
      yield conflict(`cannot follow the reference ${table}.${name}`);
    else if (!own || describeReference(own) !== describeReference(reference))
      yield warning(`must obey the reference ${table}.${name}`);
  }
  for (const [name, where] of stored.checks) {
    const own = defined.checks.get(name);
    if (!own || describeCheck(stored.columns, own) !== describeCheck(stored.columns, where))
      yield warning(`must obey the check ${table}.${name}`);
  }
}

function* indexMisfits({ create, indexes }: WantedTable, binding: Binding, tables: PlannedTables): Iterable<Misfit> {
  for (const { index, search } of indexes) {
    const stored = tables.indexes.get(index);
    if (search && !stored?.search) yield conflict(`cannot search the index ${index}`);
    else if (stored === undefined) yield warning(`runs without the index ${index}`);
  }
  const known = new Set(binding.values());
  for (const { index, unique, columns } of tables.indexesOf(create.table)) {
    const own = indexes.find((each) => each.index === index && each.unique);
    if (!unique || own?.columns.map((name) => binding.get(name)).join() === columns.join()) continue;
    const omitted = columns.flatMap((name) =>
      known.has(name) ? [] : (tables.shapes.get(create.table)?.columns.get(name) ?? []),
    );
    // The index cannot reject the release's new rows if it has a column that they leave null, because rows with a null
    // never collide.
    if (omitted.some((column) => column.default === null)) continue;
    yield omitted.length === columns.length
      ? conflict(`gives all new rows the same default in the unique index ${index}`)
      : warning(`must obey the unique index ${index}`);
  }
}

/** What a release cannot do with one of its tables. */
export function* misfitsOf(wanted: WantedTable, binding: Binding, tables: PlannedTables, role: Role): Iterable<Misfit> {
  const { table, columns } = wanted.create;
  const shape = tables.shapes.get(table);
  if (shape === undefined) return yield conflict(`cannot find the table ${table}`);
  for (const column of columns) {
    const stored = shape.columns.get(binding.get(column.name) ?? '');
    if (stored === undefined) yield missingColumn(table, column.name);
    else yield* columnMisfits(`${table}.${column.name}`, columnShape(column), stored, role);
  }
  const known = new Set(binding.values());
  for (const column of shape.columns.values()) {
    if (!known.has(column.name) && needsValue(column))
      yield conflict(`cannot insert rows, because ${table}.${column.name} is required and has no default`);
  }
  yield* constraintMisfits(table, storedForm(wanted, binding), shape);
  yield* indexMisfits(wanted, binding, tables);
}
