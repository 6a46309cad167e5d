import type { KernelError, StoredRow } from '@kimberlite/language';
import { overheads, textBuild, textWorkMax, workRowsPerOp } from '@kimberlite/language';
import type { Draft } from '../draft/draft.ts';
import { spentNow } from '../draft/write-limits.ts';
import { tooMuchText } from '../rejections/reject-search.ts';
import { batchLimitReached } from '../rejections/reject-write.ts';
import { includes } from '../state/derived.ts';
import type { IndexState, KernelState, TableState } from '../state/state.ts';
import { deleteEntry, noRun, putEntry, runOf } from './index-runs.ts';
import { type EntryDifference, entryDifference, lengthOf, textsOf } from './words/word-entries.ts';

// Builds text indexes and keeps them current. One row can have thousands of entries, so all work is counted by entry.

/** The state that is being changed: a batch's draft, or one that a decoder is building. */
type Editing = Pick<Draft, 'edit' | 'accounting'>;

const none: readonly never[] = [];
/**
 * Caches the result of `textIndexKeys`. The key is the table's list of indexes, which is replaced whenever an index is
 * created or dropped.
 */
const knownKeys = new WeakMap<readonly string[], readonly string[]>();

/** The keys of a table's text indexes. */
export function textIndexKeys(state: Pick<KernelState, 'indexes'>, { indexes }: TableState): readonly string[] {
  if (indexes.length === 0) return none;
  let keys = knownKeys.get(indexes);
  if (keys === undefined) knownKeys.set(indexes, (keys = indexes.filter((key) => state.indexes.get(key)?.search)));
  return keys;
}

export const hasTextIndex = (state: Pick<KernelState, 'indexes'>, table: TableState): boolean =>
  textIndexKeys(state, table).length > 0;

export const countedBytes = ({ accounting }: Pick<Draft, 'accounting'>, entries: readonly string[]): number =>
  lengthOf(entries) + entries.length * overheads[accounting].entryBytes;

function applyDifference(
  into: Editing,
  own: IndexState,
  { removed, added }: EntryDifference,
  fromRun: number,
  toRun: number,
): void {
  for (const entry of removed) deleteEntry(own, fromRun, entry, into.edit);
  for (const entry of added) putEntry(own, toRun, entry, '', into.edit);
  own.entryBytes += countedBytes(into, added) - countedBytes(into, removed);
}

/** Adds a row to a text index that the edit owns, and returns the work. */
export function addWords(into: Editing, table: TableState, own: IndexState, key: string, row: StoredRow): number {
  const difference = entryDifference(key, textsOf(table, own.places, null), textsOf(table, own.places, row));
  if (difference !== null) applyDifference(into, own, difference, noRun, runOf(own, key, row.version));
  return difference?.work ?? 0;
}

/**
 * Replaces all of a row's entries, as needed when a write moves the row out of a build's sorted run. Only the costlier
 * of removing and adding counts as work, so that any row can still be written.
 */
function replacement(key: string, from: readonly string[], to: readonly string[]): EntryDifference {
  const blank = from.map(() => '');
  const [old, fresh] = [entryDifference(key, from, blank), entryDifference(key, blank, to)];
  return {
    removed: old?.removed ?? none,
    added: fresh?.added ?? none,
    work: Math.max(old?.work ?? 0, fresh?.work ?? 0),
  };
}

/** What one write changes in its table's text indexes. */
export interface WordChanges {
  readonly byIndex: (readonly [key: string, difference: EntryDifference, fromRun: number])[];
  growthBytes: number;
  work: number;
}

/**
 * Computes what a write changes in the table's text indexes, or null if it changes no indexed text. To bound memory, it
 * stops once the work exceeds `workMax`, and the result is then incomplete.
 */
export function wordChanges(
  draft: Draft,
  table: TableState,
  key: string,
  old: StoredRow | null,
  row: StoredRow | null,
  workMax = Number.POSITIVE_INFINITY,
  indexKeys = textIndexKeys(draft, table),
): WordChanges | null {
  let changes: WordChanges | null = null;
  for (const indexKey of indexKeys) {
    const index = draft.indexOf(indexKey);
    const indexed = (each: StoredRow | null): readonly string[] =>
      textsOf(table, index.places, each && includes(index, key, each.version) ? each : null);
    const run = old && includes(index, key, old.version) ? runOf(index, key, old.version) : noRun;
    const difference = (run === noRun ? entryDifference : replacement)(key, indexed(old), indexed(row));
    if (difference === null) continue;
    draft.context.onTextWork?.(difference.work);
    changes ??= { byIndex: [], growthBytes: 0, work: 0 };
    changes.byIndex.push([indexKey, difference, run]);
    changes.growthBytes += countedBytes(draft, difference.added) - countedBytes(draft, difference.removed);
    changes.work += difference.work;
    if (changes.work > workMax) break;
  }
  return changes;
}

export function moveWords(draft: Draft, { tenantId }: TableState, { byIndex, growthBytes }: WordChanges): void {
  for (const [key, difference, fromRun] of byIndex) {
    if (draft.context.takeWords) draft.context.takeWords(key, [...difference.removed, ...difference.added]);
    else applyDifference(draft, draft.ownIndex(draft.indexOf(key)), difference, fromRun, noRun);
    draft.counters.changedBytes += countedBytes(draft, difference.added) + countedBytes(draft, difference.removed);
  }
  draft.count(tenantId, growthBytes);
}

/**
 * Removes a row's entries from all text indexes, and returns the work. A removal has no size limit, so it bounds its
 * memory by handling one index at a time.
 */
export function removeWords(draft: Draft, table: TableState, key: string, old: StoredRow): number {
  let work = 0;
  for (const indexKey of textIndexKeys(draft, table)) {
    const words = wordChanges(draft, table, key, old, null, undefined, [indexKey]);
    if (words !== null) moveWords(draft, table, words);
    work += words?.work ?? 0;
  }
  return work;
}

/** Why the command or its op may write no further row of a table with a text index. */
export function textWorkProblem(draft: Draft, table: TableState): KernelError | undefined {
  const { opSurcharge, commandSurcharge } = spentNow(draft);
  if (commandSurcharge > textWorkMax) return tooMuchText(table);
  return opSurcharge - commandSurcharge > textWorkMax ? batchLimitReached('work') : undefined;
}

interface Slice {
  readonly take: (key: string, row: StoredRow) => KernelError | undefined;
  readonly isSliceFull?: () => boolean;
}

/**
 * One slice of a text index's build. Work is measured in rows, and a long text counts as several. The slice ends after
 * `rowsMax` rows, or once all builds in this op have reached `opRowsMax`.
 */
export function textSlice(draft: Draft, table: TableState, own: IndexState, rowsMax: number, opRowsMax: number): Slice {
  const filled = (): number => draft.spentInOp.filled;
  const end = Math.min(filled() + rowsMax, opRowsMax);
  return {
    isSliceFull: (): boolean => filled() >= end,
    take: (key: string, row: StoredRow): undefined => {
      const work = addWords(draft, table, own, key, row);
      draft.context.onTextWork?.(work);
      const rows = Math.max(1, Math.ceil(work / textBuild.workPerRow));
      draft.counters.spent = { ...draft.spentInOp, filled: Math.min(workRowsPerOp, filled() + rows) };
    },
  };
}
