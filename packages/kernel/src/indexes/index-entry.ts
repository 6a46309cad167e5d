import { assert } from '@kimberlite/base';
import { type Column, type KernelError, keyBytesMax, type StoredRow, type Value } from '@kimberlite/language';
import { afterPrefix, keyPart, packedKeyPart, RowView } from '@kimberlite/language/packed';
import { foldCase, type Folding, showCell } from '@kimberlite/language/values';
import { SpellingSearch } from '../legacy/spellings.ts';
import { rowTooLarge, uniqueViolation } from '../rejections/reject-row.ts';
import { cellAt, type Layout } from '../rows/columns.ts';
import { KeyBuilder } from '../rows/key-builder.ts';
import type { IndexState, TableState } from '../state/state.ts';
import { textsOf, wordEntries } from './words/word-entries.ts';

/** The key of a row: the key parts of its primary key columns. */
export function rowKey(table: Layout & Pick<TableState, 'keyPlaces'>, row: StoredRow): string {
  return indexPartsKey(table, table.keyPlaces, row);
}

/** The key part of one column of a row. */
export function keyPartAt(table: Layout, row: StoredRow, place: number): string {
  const column = table.columns[place] as Column;
  if (row instanceof RowView) {
    const at = row.locate(place);
    if (at >= 0) return packedKeyPart(column, row.memory, at);
  }
  return keyPart(column.type, column.nullable, cellAt(table, row, place));
}

const keys = /* @__PURE__ */ new KeyBuilder();

/** The joined key parts of some columns of a row. */
export function indexPartsKey(table: Layout, places: readonly number[], row: StoredRow): string {
  keys.begin();
  for (const place of places) {
    const at = row instanceof RowView ? row.locate(place) : -1;
    if (at < 0) keys.add(keyPartAt(table, row, place));
    else keys.addCell(table.columns[place] as Column, (row as RowView).memory, at);
  }
  return keys.finish();
}

/** The key parts of a row's columns in an index. */
export function entryParts(
  table: Layout,
  index: IndexState,
  row: StoredRow,
  folding: Folding = index.folding ?? 'partial',
): string {
  const { places, ignoreCase } = index;
  if (!ignoreCase) return indexPartsKey(table, places, row);
  let key = '';
  for (const place of places) {
    const { type, nullable } = table.columns[place] as Column;
    const text = type === 'text' ? cellAt(table, row, place) : null;
    key += text === null ? keyPartAt(table, row, place) : keyPart(type, nullable, foldCase(text as string, folding));
  }
  return key;
}

/** The key of a stored row's entry in an index: the indexed columns, then the row's key. */
export function indexEntryKey(table: TableState, index: IndexState, key: string, row: StoredRow): string {
  assert(index.table === table.name && index.tenantId === table.tenantId, 'an index belongs to its table');
  return entryParts(table, index, row) + key;
}

/** The keys of all of a stored row's entries in an index, and the value that each has. */
export const rowEntries = (table: TableState, index: IndexState, key: string, row: StoredRow) =>
  index.search
    ? { keys: wordEntries(textsOf(table, index.places, row), key), value: '' }
    : { keys: [indexEntryKey(table, index, key, row)], value: key };

/**
 * Whether the index has one entry for each of the table's `rows`. Always true for a text index or an unfinished build,
 * where the counts need not match.
 */
export const fitsRowCount = ({ search, filled, entries }: IndexState, rows: number | undefined): boolean =>
  search || filled !== null || entries.size === rows;

/** Why a row whose indexed columns encode to `parts` cannot be indexed: the key is too long, or violates uniqueness. */
export function entryProblem(
  table: TableState,
  index: IndexState,
  parts: string,
  key: string,
  row: StoredRow,
  entries = index.entries,
): KernelError | undefined {
  if (parts.length > keyBytesMax) {
    return rowTooLarge(table, { kind: 'index', name: index.name }, parts.length, keyBytesMax);
  }
  if (!mustBeUnique(table, index, row)) return undefined;
  const at = entries.ascend(parts);
  if (at.key?.startsWith(parts) !== true || at.value === key) return undefined;
  return violation(table, index, row);
}

/**
 * Checks uniqueness by the full case folding, in an older index whose keys are only partially folded. Existing rows may
 * already be duplicates by the full folding, so a row may always keep its value.
 */
export function spellingProblem(
  table: TableState,
  index: IndexState,
  row: StoredRow,
  old: StoredRow | null,
): KernelError | undefined {
  if (index.folding === 'full' || !mustBeUnique(table, index, row)) return undefined;
  const parts = entryParts(table, index, row, 'full');
  const isEqual = (other: StoredRow | null | undefined): boolean =>
    other != null && entryParts(table, index, other, 'full') === parts;
  if (isEqual(old)) return undefined;
  const isTaken = [parts, ...new SpellingSearch(index.entries).otherSpellings(parts)].some((prefix) => {
    const at = index.entries.ascend(prefix, afterPrefix(prefix));
    return at.key?.startsWith(prefix) === true && isEqual(table.rows.get(at.value));
  });
  return isTaken ? violation(table, index, row) : undefined;
}

const mustBeUnique = (table: TableState, { unique, places }: IndexState, row: StoredRow): boolean =>
  unique && places.every((place) => cellAt(table, row, place, 0) !== null);

export function violation(table: TableState, index: IndexState, row: StoredRow): KernelError {
  const shown: Record<string, Value> = {};
  for (const place of index.places) {
    const { name, type } = table.columns[place] as Column;
    shown[name] = showCell(type, cellAt(table, row, place));
  }
  return uniqueViolation(table, index.name, shown);
}
