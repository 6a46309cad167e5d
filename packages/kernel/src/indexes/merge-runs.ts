import { assert } from '@kimberlite/base';
import { type Column, indexRuns, type KernelError, overheads } from '@kimberlite/language';
import type { RecordCursor } from '@kimberlite/language/packed';
import { compareRecords, hasNullPart, keyAt, keyLengthAt } from '@kimberlite/language/packed';
import type { Draft } from '../draft/draft.ts';
import type { IndexRuns } from '../state/derived.ts';
import type { IndexState, TableState } from '../state/state.ts';
import { Heap } from '../storage/collections/heap.ts';
import { readParts } from '../storage/pages/entry-map.ts';
import type { RecordAt } from '../storage/pages/page-tree.ts';
import { violation } from './index-entry.ts';

// Merges the runs of a build into its index in key order, so that each page of either is read once.

/**
 * If the index has this many times more entries than its runs, each merged entry may touch another page and miss the
 * cache. A slice then merges only `rowsMax` entries.
 */
const sparseRatio = 32;

interface Head extends RecordAt {
  readonly cursor: RecordCursor;
}

const precedes = (a: Head, b: Head): boolean => compareRecords(a.data, a.at, b.data, b.at) < 0;
const headOf = (cursor: RecordCursor): Head | null =>
  cursor.memory && { data: cursor.memory.data, at: cursor.at, cursor };

/** The least entries that are not yet merged, in order. */
function nextEntries({ maps, merged }: IndexRuns, countMax: number, keyBytesMax: number): readonly RecordAt[] {
  const heads = new Heap(precedes);
  const from = `${merged}\u0000`;
  for (const map of maps) {
    const head = headOf(map.records().seek(from, true));
    if (head !== null) heads.push(head);
  }
  const entries: RecordAt[] = [];
  for (let keyBytes = 0; heads.first !== undefined && entries.length < countMax && keyBytes < keyBytesMax;) {
    const { data, at, cursor } = heads.first;
    entries.push(heads.first);
    keyBytes += keyLengthAt(data, at);
    cursor.next();
    const head = headOf(cursor);
    if (head === null) heads.pop();
    else heads.replaceFirst(head);
  }
  return entries;
}

/**
 * The uniqueness violation, if any of the sorted `entries` has the same indexed values as its predecessor or as an
 * entry already in the index.
 */
function duplicateProblem(table: TableState, index: IndexState, entries: readonly RecordAt[]): KernelError | undefined {
  const columns = index.places.map((place) => table.columns[place] as Column);
  let previous = '';
  /** The index's first key from `previous` on. */
  let present: string | undefined = '';
  for (const { data, at } of entries) {
    const parts = readParts(data, at);
    if (present !== undefined && present < parts) present = index.entries.ascend(parts).key;
    if ((parts === previous || present?.startsWith(parts)) && !hasNullPart(columns, parts)) {
      const row = table.rows.get(keyAt(data, at).slice(parts.length));
      assert(row !== undefined, 'an entry of a run has its row');
      return violation(table, index, row);
    }
    previous = parts;
  }
  return undefined;
}

/** Merges the next entries into an index that the draft owns, and drops the runs after the last one. */
export function mergeRuns(draft: Draft, table: TableState, own: IndexState, rowsMax: number): KernelError | undefined {
  const { runs } = own;
  assert(runs?.merged != null, 'the index is merging its runs');
  const isSparse = own.entries.size > sparseRatio * runs.maps.reduce((sum, { size }) => sum + size, 0);
  const countMax = isSparse ? rowsMax : rowsMax * indexRuns.mergedPerRow;
  const entries = nextEntries(runs, countMax, rowsMax * indexRuns.mergedBytesPerRow);
  const problem = own.unique ? duplicateProblem(table, own, entries) : undefined;
  if (problem !== undefined) return problem;
  own.entries = own.entries.insertSorted(entries, draft.edit);
  const { entryBytes } = overheads[draft.accounting];
  const bytes = entries.reduce((sum, { data, at }) => sum + keyLengthAt(data, at) + entryBytes, 0);
  draft.counters.changedBytes += bytes;
  runs.bytes += bytes;
  runs.unmerged -= entries.length;
  const last = entries.at(-1);
  if (runs.unmerged === 0) own.runs = null;
  else {
    assert(last !== undefined, 'the runs have their unmerged entries');
    runs.merged = keyAt(last.data, last.at);
  }
  return undefined;
}
