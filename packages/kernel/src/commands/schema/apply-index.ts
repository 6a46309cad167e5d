import { assert } from '@kimberlite/base';
import type { Column, CreateIndex, DropIndex, KernelError, StoredRow } from '@kimberlite/language';
import { indexesPerTableMax, overheads, textBuild, workRowsMax, workRowsPerOp } from '@kimberlite/language';
import { Digest, namedKey } from '@kimberlite/language/packed';
import { foldingToStore } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import {
  continueBuild,
  fill,
  noteProgress,
  noteRuns,
  countBuiltRows,
  rowsAtOnce,
  unlistBuild,
} from '../../indexes/background-build.ts';
import { entryParts, entryProblem, fitsRowCount } from '../../indexes/index-entry.ts';
import { mapOf, planRuns, putEntry, runOf } from '../../indexes/index-runs.ts';
import { mergeRuns } from '../../indexes/merge-runs.ts';
import { textSlice } from '../../indexes/text-index.ts';
import { noTextToFold } from '../../rejections/reject-constraint.ts';
import { tooManyIndexes } from '../../rejections/reject-quota.ts';
import {
  columnNotFound,
  indexAlreadyExists,
  indexNotFound,
  jsonHasNoOrder,
  tenantNotFound,
} from '../../rejections/reject-schema.ts';
import { notSearchable } from '../../rejections/reject-search.ts';
import { columnNames } from '../../rows/columns.ts';
import { digestEntity, part } from '../../rows/entry-hash.ts';
import { noteRedefined } from '../../schema/journal.ts';
import { isReferenceIndex } from '../../schema/relations.ts';
import { rekeyingProblem } from '../../schema/rewrite.ts';
import { isUnfinished, newlyDerived } from '../../state/derived.ts';
import { indexPlain } from '../../state/entry-digest.ts';
import type { IndexState, TableState } from '../../state/state.ts';
import { emptyEntries } from '../../storage/pages/entry-map.ts';

type Failure = KernelError | undefined;

const entity = new Digest();

/** The places of the indexed columns, or why they cannot be indexed. */
function indexPlaces(table: TableState, { columns, search }: CreateIndex): readonly number[] | KernelError {
  const places: number[] = [];
  for (const name of columns) {
    const place = table.places.get(name);
    if (place === undefined) return columnNotFound(table, name, columnNames(table));
    const { type } = table.columns[place] as Column;
    if (search && type !== 'text') return notSearchable(table, name, type);
    if (type === 'json') {
      return jsonHasNoOrder(table, name, 'index');
    }
    places.push(place);
  }
  assert(places.length > 0, 'an index has columns');
  return places;
}

function isPlaces(value: readonly number[] | KernelError): value is readonly number[] {
  return Array.isArray(value);
}

/** Adds a row to an index, or returns the rejection and changes nothing. */
export function addToIndex(
  { edit, accounting }: Pick<Draft, 'edit' | 'accounting'>,
  table: TableState,
  index: IndexState,
  key: string,
  row: StoredRow,
): Failure {
  const parts = entryParts(table, index, row);
  const run = runOf(index, key, row.version);
  const problem = entryProblem(table, index, parts, key, row, mapOf(index, run));
  if (problem !== undefined) return problem;
  putEntry(index, run, parts + key, key, edit);
  index.entryBytes += parts.length + key.length + overheads[accounting].entryBytes;
  return undefined;
}

export function applyCreateIndex(draft: Draft, command: CreateIndex): Failure {
  const { tenantId, index: name, unique, ignoreCase = false, search = false } = command;
  const table = draft.table(tenantId, command.table);
  if (table === undefined) return draft.missingTable(tenantId, command.table);
  if (draft.indexes.has(namedKey(tenantId, name))) return indexAlreadyExists(tenantId, name);
  if (table.indexes.filter((key) => !isReferenceIndex(draft.indexOf(key))).length >= indexesPerTableMax) {
    return tooManyIndexes(table.name, indexesPerTableMax);
  }
  const places = indexPlaces(table, command);
  if (!isPlaces(places)) return places;
  if (ignoreCase && !places.some((place) => table.columns[place]?.type === 'text')) return noTextToFold(table, name);
  const settings = { name, places, unique, ignoreCase, search };
  const added = rekeyingProblem(table) ?? addIndex(draft, table, settings, command.partialFolding);
  if ('code' in added) return added;
  draft.context.result = added;
  return undefined;
}

/** Adds an index and its first rows, or returns the rejection and changes nothing. */
export function addIndex(
  draft: Draft,
  table: TableState,
  {
    name,
    places,
    unique,
    ignoreCase,
    search,
  }: Pick<IndexState, 'name' | 'places' | 'unique' | 'ignoreCase' | 'search'>,
  partialFolding = false,
): { readonly indexedRows: number; readonly state: 'ready' | 'building' } | KernelError {
  const { tenantId } = table;
  const key = namedKey(tenantId, name);
  assert(!draft.indexes.has(key), 'a new index replaces none');
  const index: IndexState = {
    edit: draft.edit,
    kind: 'index',
    key,
    tenantId,
    name,
    table: table.name,
    places,
    unique,
    ignoreCase,
    folding: partialFolding ? undefined : foldingToStore({ ignoreCase }, draft.version),
    search,
    created: draft.position,
    ...newlyDerived,
    entries: emptyEntries(),
    runs: null,
    entryBytes: 0,
  };
  const rowsMax = search ? workRowsMax : rowsAtOnce(draft, table);
  if (search) countBuiltRows(draft, Math.min(table.rows.size, rowsMax));
  const slice = sliceOf(draft, table, index, rowsMax, workRowsPerOp);
  let indexedRows = 0;
  const take = (rowKey: string, row: StoredRow): Failure => {
    indexedRows += 1;
    return slice.take(rowKey, row);
  };
  const failure = fill(table, index, rowsMax, take, slice.isSliceFull);
  if (failure !== undefined) return failure;
  const bytes = usedBytes(entity, index);
  const full = draft.growthProblem(tenantId, bytes);
  if (full !== undefined) return full;
  draft.indexes = draft.indexes.set(key, index, draft.edit);
  draft.digest.add(entity);
  draft.count(tenantId, bytes);
  draft.counters.changedBytes += bytes;
  draft.ownTable(table).indexes = [...table.indexes, key].sort();
  noteProgress(draft, index);
  noteRedefined(draft, tenantId, table.name);
  return { indexedRows, state: index.filled === null ? 'ready' : 'building' };
}

const sliceOf: typeof textSlice = (draft, table, index, rowsMax, opRowsMax) =>
  index.search
    ? textSlice(draft, table, index, rowsMax, opRowsMax)
    : { take: (key, row) => addToIndex(draft, table, index, key, row) };

const usedBytes = (out: Digest, index: IndexState): number =>
  digestEntity(out, part.index, index.key, indexPlain(index)) + index.entryBytes;

/** Adds the next rows to an index that the draft owns, or to its last run. */
function scanRows(draft: Draft, table: TableState, own: IndexState, rowsMax: number): Failure {
  assert(own.edit === draft.edit, 'a draft builds only its own copy of an index');
  const { entryBytes } = own;
  const { take, isSliceFull } = sliceOf(draft, table, own, rowsMax, textBuild.opRowsMax);
  const failure = fill(table, own, rowsMax, take, isSliceFull);
  if (draft.rules.buildsInRuns)
    planRuns(own, own.entryBytes - entryBytes, own.filled ?? table.rows.descend().key ?? '');
  return failure;
}

/** Builds the next slice of an index. */
export function continueIndex(draft: Draft, found: IndexState, rowsMax: number): void {
  const index = draft.ownIndex(found);
  const table = draft.table(index.tenantId, index.table);
  assert(table !== undefined, 'an index has a table');
  const isMerging = index.runs?.merged != null;
  continueBuild(draft, index, {
    digest: (out) => usedBytes(out, index),
    advance: () => (isMerging ? mergeRuns : scanRows)(draft, table, index, rowsMax),
    isExempt: isMerging,
    empty: () => {
      index.entries = emptyEntries();
      index.runs = null;
      index.entryBytes = 0;
    },
  });
  noteRuns(draft, index.key, index.runs);
  if (!isUnfinished(index)) noteRedefined(draft, index.tenantId, index.table);
  assert(fitsRowCount(index, table.rows.size), 'a finished index has every row');
}

export function removeIndex(draft: Draft, index: IndexState): void {
  assert(draft.indexes.has(index.key), 'an index is removed once');
  const bytes = usedBytes(entity, index);
  draft.indexes = draft.indexes.delete(index.key, draft.edit);
  draft.digest.subtract(entity);
  draft.count(index.tenantId, -bytes);
  noteRuns(draft, index.key, null);
  unlistBuild(draft, index);
  noteRedefined(draft, index.tenantId, index.table);
  assert(draft.indexes.get(index.key) === undefined, 'a removed index is gone');
}

export function applyDropIndex(draft: Draft, command: DropIndex): Failure {
  const { tenantId, index: name } = command;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const index = draft.indexes.get(namedKey(tenantId, name));
  if (index === undefined) return indexNotFound(tenantId, name);
  const table = draft.table(tenantId, index.table);
  assert(table !== undefined, 'an index has a table');
  const busy = rekeyingProblem(table);
  if (busy !== undefined) return busy;
  removeIndex(draft, index);
  draft.ownTable(table).indexes = table.indexes.filter((key) => key !== index.key);
  return undefined;
}
