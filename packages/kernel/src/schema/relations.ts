import { assert, err, ok, type Result } from '@kimberlite/base';
import type { Column, KernelError, StoredRow } from '@kimberlite/language';
import { afterPrefix, namedKey, nullPart } from '@kimberlite/language/packed';
import { indexPartsKey, keyPartAt } from '../indexes/index-entry.ts';
import { ambiguousRelation } from '../rejections/reject-constraint.ts';
import type { StoredReference } from '../state/schema-records.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';

// Follows references in both directions. A parent is found by its primary key. Its children are found by the start of
// their own primary key, or else in an index that the kernel keeps for the reference's columns.

type Tables = Pick<KernelState, 'tables'>;
type Named = Pick<TableState, 'tenantId' | 'name' | 'references' | 'referrers'>;

/** The table with this key. It must exist, because the key comes from a reference. */
export function linkedTable({ tables }: Tables, key: string): TableState {
  const table = tables.get(key);
  assert(table !== undefined, 'both tables of a reference exist');
  return table;
}

export const parentOf = (
  state: Tables,
  { tenantId }: Pick<Named, 'tenantId'>,
  { table }: StoredReference,
): TableState => linkedTable(state, namedKey(tenantId, table));

/**
 * The name of the index for a reference's columns, or null if the primary key starts with them. No client can use such
 * a name.
 */
export function referenceIndexName(
  { name, keyPlaces }: Pick<TableState, 'name' | 'keyPlaces'>,
  places: readonly number[],
): string | null {
  return places.every((place, i) => keyPlaces[i] === place) ? null : `${name}:${places.join()}`;
}

export const isReferenceIndex = ({ name }: Pick<IndexState, 'name'>): boolean => name.includes(':');

/** The key of the row that a child refers to, or null if one of the reference's columns is null. */
export function parentKeyOf(
  child: Pick<TableState, 'columns' | 'defaults'>,
  { places }: StoredReference,
  row: StoredRow,
): string | null {
  if (!places.some((place) => (child.columns[place] as Column).nullable)) return indexPartsKey(child, places, row);
  let key = '';
  for (const place of places) {
    const part = keyPartAt(child, row, place);
    if (!(child.columns[place] as Column).nullable) key += part;
    else if (part === nullPart) return null;
    else key += part.slice(1);
  }
  return key;
}

/** The parts of a row's primary key, one per column. */
export const keyPartsOf = (table: Pick<TableState, 'columns' | 'defaults' | 'keyPlaces'>, row: StoredRow): string[] =>
  table.keyPlaces.map((place) => keyPartAt(table, row, place));

/** What the keys or index entries of a parent's children start with. */
export const childPrefix = (
  { columns }: Pick<TableState, 'columns'>,
  { places }: StoredReference,
  parentParts: readonly string[],
): string => parentParts.map((part, i) => (columns[places[i] as number]?.nullable ? `\u0001${part}` : part)).join('');

/** A row that refers to a parent, and its entry in the rows or the index that it was found in. */
export interface Child {
  readonly key: string;
  readonly entry: string;
}

/**
 * The first row that refers to the parent with these key parts, starting at `from` if given. The search has tight
 * bounds, because on a fork it must step over every deleted entry within them.
 */
export function firstChild(
  { indexes }: Pick<KernelState, 'indexes'>,
  child: TableState,
  reference: StoredReference,
  parentParts: readonly string[],
  from?: Child,
): Child | undefined {
  const prefix = childPrefix(child, reference, parentParts);
  const name = referenceIndexName(child, reference.places);
  if (name === null) {
    const { key } = child.rows.ascend(from?.entry ?? prefix, afterPrefix(prefix));
    return key?.startsWith(prefix) ? { key, entry: key } : undefined;
  }
  const index = indexes.get(namedKey(child.tenantId, name));
  assert(index !== undefined, 'a reference has its index');
  const at = index.entries.ascend(from?.entry ?? prefix, afterPrefix(prefix));
  return at.key?.startsWith(prefix) ? { key: at.value, entry: at.key } : undefined;
}

/** A reference as seen from one of its tables. */
export interface Relation {
  /**
   * Whether the relation can lead to many rows: true from a parent to its children, and false from a child to its
   * parent.
   */
  readonly isMany: boolean;
  readonly reference: StoredReference;
  /** The table at the other end. */
  readonly table: TableState;
}

/**
 * The references to a table, each with the name that the table knows it by. Those that are still being added are left
 * out.
 */
export function inverseRelations(state: Tables, parent: Named): (Relation & { readonly name: string })[] {
  const relations = [];
  for (const key of parent.referrers) {
    const table = linkedTable(state, key);
    for (const reference of table.references) {
      if (reference.table === parent.name)
        relations.push({ isMany: true, reference, table, name: reference.inverse ?? table.name });
    }
  }
  return relations;
}

/** The relation of this name: one of the table's references, or else the inverse of a reference to it. */
export function findRelation(state: Tables, table: Named, name: string): Result<Relation | undefined, KernelError> {
  const reference = table.references.find((each) => each.name === name);
  if (reference !== undefined) return ok({ isMany: false, reference, table: parentOf(state, table, reference) });
  const inverses = inverseRelations(state, table).filter((each) => each.name === name);
  return inverses.length > 1 ? err(ambiguousRelation(table, name)) : ok(inverses[0]);
}

/** The names that `findRelation` knows, for messages. */
export const relationNames = (state: Tables, table: Named): readonly string[] => [
  ...new Set([...table.references, ...inverseRelations(state, table)].map(({ name }) => name)),
];

/** The names of the other tables in which deleting a row of this one can delete or change rows. */
export function cascadeTables(state: Tables, tenantId: number, name: string): readonly string[] {
  const deleted = new Set([name]);
  const touched = new Set<string>();
  for (const parent of deleted) {
    for (const key of state.tables.get(namedKey(tenantId, parent))?.referrers ?? []) {
      const child = linkedTable(state, key);
      for (const { table, onDelete } of [...child.references, ...(child.alteration?.added ?? [])]) {
        if (table !== parent || onDelete === 'restrict') continue;
        if (child.name !== name) touched.add(child.name);
        if (onDelete === 'cascade') deleted.add(child.name);
      }
    }
  }
  return [...touched];
}

/**
 * The names of the tables that references connect to these, in either direction and over any number of steps. It
 * includes them.
 */
export function connectedTables(state: Tables, tenantId: number, names: readonly string[]): readonly string[] {
  const connected = new Set(names);
  for (const name of connected) {
    const table = state.tables.get(namedKey(tenantId, name));
    if (table === undefined) continue;
    for (const { table: parent } of [...table.references, ...(table.alteration?.added ?? [])]) connected.add(parent);
    for (const key of table.referrers) connected.add(linkedTable(state, key).name);
  }
  return [...connected];
}
