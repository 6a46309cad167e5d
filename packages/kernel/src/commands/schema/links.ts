import type { KernelError } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { isReferenceIndex, linkedTable, referenceIndexName } from '../../schema/relations.ts';
import { allReferences } from '../../schema/schema.ts';
import type { TableState } from '../../state/state.ts';
import { addIndex, removeIndex } from './apply-index.ts';

// Maintains what is derived from a table's references: the indexes on their columns, and the `referrers` list of each
// parent table.

export const parentKeys = (table: TableState): ReadonlySet<string> =>
  new Set(allReferences(table).map((reference) => namedKey(table.tenantId, reference.table)));

/** Moves a table from the referrers of its former parents to those of its present ones. */
export function relinkParents(
  draft: Draft,
  childKey: string,
  before: ReadonlySet<string>,
  after: ReadonlySet<string>,
): void {
  for (const key of new Set([...before, ...after])) {
    if (before.has(key) === after.has(key)) continue;
    const parent = draft.ownTable(linkedTable(draft, key));
    const others = parent.referrers.filter((each) => each !== childKey);
    parent.referrers = after.has(key) ? [...others, childKey].sort() : others;
  }
}

/** The indexes that a table's references need: for each index name, the places of its columns. */
export const referenceIndexes = (table: TableState): ReadonlyMap<string, readonly number[]> =>
  new Map(
    allReferences(table).flatMap(({ places }) => {
      const name = referenceIndexName(table, places);
      return name === null ? [] : [[name, places] as const];
    }),
  );

/** Call it after a table's references or its alteration have changed. It can fail only if a reference is new. */
export function relink(draft: Draft, before: TableState): KernelError | undefined {
  const { key } = before;
  const wanted = referenceIndexes(linkedTable(draft, key));
  relinkParents(draft, key, parentKeys(before), parentKeys(linkedTable(draft, key)));
  for (const index of linkedTable(draft, key).indexes.map((each) => draft.indexOf(each))) {
    if (!isReferenceIndex(index) || wanted.has(index.name)) continue;
    removeIndex(draft, index);
    const own = draft.ownTable(linkedTable(draft, key));
    own.indexes = own.indexes.filter((each) => each !== index.key);
  }
  for (const [name, places] of wanted) {
    if (draft.indexes.has(namedKey(before.tenantId, name))) continue;
    const added = addIndex(draft, linkedTable(draft, key), {
      name,
      places,
      unique: false,
      ignoreCase: false,
      search: false,
    });
    if ('code' in added) return added;
  }
  return undefined;
}
