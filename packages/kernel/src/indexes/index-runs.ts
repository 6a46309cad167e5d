import { indexRuns } from '@kimberlite/language';
import type { IndexState } from '../state/state.ts';
import type { Edit } from '../storage/collections/ordered-map.ts';
import { addEntry, emptyEntries, type EntryMap } from '../storage/pages/entry-map.ts';

// Decides which maps hold a row's entries while an index is built in runs (see `IndexRuns`).

/** The run of a row whose entries belong directly in the index. */
export const noRun = -1;

/** The number of the sorted run that holds this row's entries, or `noRun`. The build must already cover the row. */
export function runOf({ runs, created }: IndexState, key: string, version: number): number {
  if (runs === null || version > created) return noRun;
  let run = runs.after.length - 1;
  while (run > noRun && key <= (runs.after[run] as string)) run--;
  return run;
}

/** The map that has all entries of this run. */
export const mapOf = ({ runs, entries }: IndexState, run: number): EntryMap =>
  runs === null || run === noRun ? entries : (runs.maps[run] as EntryMap);

/**
 * Whether an entry of this run belongs in the index's own `entries`: either it has no run, or the merge has passed it.
 */
export const isMerged = ({ runs }: IndexState, run: number, entry: string): boolean =>
  run === noRun || (runs?.merged != null && entry <= runs.merged);

export const entryCount = ({ entries, runs }: IndexState): number => entries.size + (runs?.unmerged ?? 0);

/** Adds an entry to an index that the edit owns. */
export function putEntry(own: IndexState, run: number, entry: string, rowKey: string, edit: Edit): void {
  const isInIndex = isMerged(own, run, entry);
  if (isInIndex) own.entries = addEntry(own.entries, entry, rowKey, edit);
  if (own.runs === null || run === noRun) return;
  own.runs.maps[run] = addEntry(mapOf(own, run), entry, rowKey, edit);
  if (!isInIndex) own.runs.unmerged += 1;
}

export function deleteEntry(own: IndexState, run: number, entry: string, edit: Edit): void {
  const isInIndex = isMerged(own, run, entry);
  if (isInIndex) own.entries = own.entries.delete(entry, edit);
  if (own.runs === null || run === noRun) return;
  own.runs.maps[run] = mapOf(own, run).delete(entry, edit);
  if (!isInIndex) own.runs.unmerged -= 1;
}

/**
 * After a slice of a build, decides whether to continue the current run, start a new run or begin merging. The slice
 * added `addedBytes`, and read no row key above `lastKey`.
 */
export function planRuns(own: IndexState, addedBytes: number, lastKey: string): void {
  const isScanned = own.filled === null;
  const bytes = own.runs === null ? own.entryBytes : (own.runs.bytes += addedBytes);
  if (!isScanned && bytes < indexRuns.runBytes) return;
  const { after = [], maps = [], unmerged = 0 } = own.runs ?? {};
  if (!isScanned && maps.length < indexRuns.countMax) {
    own.runs = { after: [...after, lastKey], maps: [...maps, emptyEntries()], merged: null, bytes: 0, unmerged };
  } else if (unmerged > 0) {
    own.runs = { after, maps, merged: '', bytes: 0, unmerged };
    own.filled = lastKey;
  } else own.runs = null;
}
