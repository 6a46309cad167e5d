import { type KernelError, overheads } from '@kimberlite/language';
import type { RowView } from '@kimberlite/language/packed';
import { foldingOf } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { entryParts, entryProblem, indexEntryKey, spellingProblem } from '../../indexes/index-entry.ts';
import { deleteEntry, noRun, runOf } from '../../indexes/index-runs.ts';
import { hasSameCells } from '../../rows/same-cells.ts';
import { includes } from '../../state/derived.ts';
import type { TableState } from '../../state/state.ts';
import { addEntry } from '../../storage/pages/entry-map.ts';

// What the write of one row changes in its table's indexes, other than text indexes.

/**
 * How a write changes one index. `from` or `parts` is null if the old or new row does not exist, or if the index's
 * build has not reached it.
 */
export interface EntryMove {
  readonly indexKey: string;
  /** The old row's entry. */
  readonly from: string | null;
  /** The new row's entry, without the row's key at its end. */
  readonly parts: string | null;
}

const noMoves: readonly EntryMove[] = [];

/**
 * The index entries that a write changes. It skips each complete index whose columns keep their values, so most updates
 * build no index key.
 */
export function entryMoves(
  draft: Draft,
  table: TableState,
  key: string,
  old: RowView | null,
  row: RowView | null,
): readonly EntryMove[] {
  if (table.indexes.length === 0) return noMoves;
  const moves: EntryMove[] = [];
  for (const indexKey of table.indexes) {
    const index = draft.indexOf(indexKey);
    if (index.search) continue;
    const isComplete = index.filled === null && index.runs === null;
    if (isComplete && old !== null && row !== null && hasSameCells(old, row, index.places)) continue;
    moves.push({
      indexKey,
      from: old !== null && includes(index, key, old.version) ? indexEntryKey(table, index, key, old) : null,
      parts: row !== null && includes(index, key, row.version) ? entryParts(table, index, row) : null,
    });
  }
  return moves;
}

/** Why an index rejects the new row. */
export function movesProblem(
  draft: Draft,
  table: TableState,
  key: string,
  old: RowView | null,
  row: RowView,
  moves: readonly EntryMove[],
): KernelError | undefined {
  for (const { indexKey, parts } of moves) {
    if (parts === null) continue;
    const index = draft.indexOf(indexKey);
    const foldsFully = index.ignoreCase && foldingOf(draft.version) === 'full';
    const failure =
      entryProblem(table, index, parts, key, row) ?? (foldsFully ? spellingProblem(table, index, row, old) : undefined);
    if (failure !== undefined) return failure;
  }
  return undefined;
}

export const entryBytes = ({ accounting }: Draft, entry: string | null): number =>
  entry === null ? 0 : entry.length + overheads[accounting].entryBytes;

/** The bytes by which the indexes grow. */
export function movesGrowth(draft: Draft, key: string, moves: readonly EntryMove[]): number {
  let bytes = 0;
  for (let i = 0; i < moves.length; i++) {
    const { from, parts } = moves[i] as EntryMove;
    bytes += (parts === null ? 0 : entryBytes(draft, parts) + key.length) - entryBytes(draft, from);
  }
  return bytes;
}

export function moveEntries(draft: Draft, key: string, old: RowView | null, moves: readonly EntryMove[]): void {
  for (const { indexKey, from, parts } of moves) {
    const index = draft.indexOf(indexKey);
    const to = parts === null ? null : parts + key;
    // During an index build, a write moves the row's entry from its sorted run to the index, even if the entry is
    // unchanged.
    const run = old === null || from === null ? noRun : runOf(index, key, old.version);
    if (from === to && (run === noRun || draft.work.size === 0)) continue;
    const own = draft.ownIndex(index);
    if (from !== null) deleteEntry(own, run, from, draft.edit);
    if (to !== null) own.entries = addEntry(own.entries, to, key, draft.edit);
    own.entryBytes += entryBytes(draft, to) - entryBytes(draft, from);
    draft.counters.changedBytes += entryBytes(draft, to) + entryBytes(draft, from);
  }
}
