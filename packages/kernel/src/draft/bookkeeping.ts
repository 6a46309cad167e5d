import type { CommandResult } from '@kimberlite/language';
import type { MutationChanges } from '@kimberlite/language/commands';
import type { MutationWriter } from '@kimberlite/language/mutations';
import type { PackedFields, RowView } from '@kimberlite/language/packed';
import type { Spent, TableState } from '../state/state.ts';
import type { KeyPlace } from '../storage/pages/page-tree.ts';

/** The work that a draft has done. A rollback leaves it counted. */
export class WorkCounters {
  /**
   * The work of the latest op that counted any, which may be an earlier op. `Draft.spentInOp` gives that of the current
   * one.
   */
  spent: Spent;
  /** Bytes of the changes that the current op has stored. It is apart from `spent` because every write adds to it. */
  storedChangeBytes = 0;
  /** Bytes of the old and new rows that the draft has changed. A fork counts them exactly as the log does. */
  changedRowBytes = 0;
  /**
   * About the bytes of the records that the draft has written or removed, also where a rollback undid that. It decides
   * when a checkpoint is due, so it must be equal on every replica.
   */
  changedBytes = 0;

  constructor(spent: Spent) {
    this.spent = spent;
  }
}

interface RunWriter extends MutationWriter {
  /** Records a written row with its index changes (`moves`, `words`). Returns a copy of the row that stays valid. */
  put(table: string, key: string, row: RowView, old: RowView | null, moves?: unknown, words?: unknown): RowView;
}

/**
 * The `changedBytes` up to which a draft does without savepoints for transactions. It bounds the work that starting
 * again repeats.
 */
export const repeatedBytesMax = 2_097_152;

/** A row that a later command names by these fields, with the schema by which its key was encoded. */
export interface UpcomingRow extends KeyPlace, Pick<TableState, 'columns' | 'keyPlaces'> {
  readonly fields: PackedFields;
}

/** What the command being applied is given, and what it reports. None of it is part of the state. */
export class CommandContext {
  /** The `rowsMax` of the `CommittedCommand` that is being applied. A rollback clears it. */
  rowsMax: number | undefined = undefined;
  /** Receives each change while a fork runs a mutation. A rollback clears it. */
  mutationWriter: RunWriter | null = null;
  /**
   * Stores the changes of the command's logged mutation without a savepoint. `OptimisticBatch` sets it, and restarts if
   * it throws.
   */
  storeOrThrow: ((changes: MutationChanges) => void) | undefined = undefined;
  /**
   * If set, the command's savepoint keeps nothing for a rollback. A rejection throws this error instead, and so does a
   * change beyond `repeatedBytesMax`. `OptimisticBatch` sets it, and then restarts.
   */
  inPlaceOfRollback: Error | undefined = undefined;
  /** The prefetched rows in command order. `upcomingAt` is the index after the last row that a command took. */
  upcomingRows: readonly UpcomingRow[] | null = null;
  upcomingAt = 0;
  /** The timer whose mutation is running. */
  runningTimer: { readonly name: string; readonly repeats: boolean } | undefined = undefined;
  /** The data that the command returns, if any. A rollback restores the earlier value. */
  result: CommandResult | undefined = undefined;
  /** Whether the command has changed which row of some table expires first. A rollback restores the earlier value. */
  timerMoved = false;
  /** Set in a rehearsal. It takes the entries that a row would change in a text index, which stays as it is. */
  takeWords: ((indexKey: string, entries: readonly string[]) => void) | undefined = undefined;
  /** Receives each row's work in a text index, whichever limit that counts towards. A fork has none. */
  onTextWork: ((work: number) => void) | undefined = undefined;
}
