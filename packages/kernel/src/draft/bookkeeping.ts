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
  /**
   * The units of work (see `bulkWorkMax`) of all the draft's commands and background builds. Like `changedBytes`, it
   * decides when a checkpoint is due.
   */
  work = 0;

  constructor(spent: Spent) {
    this.spent = spent;
  }
}

interface RunWriter extends MutationWriter {
  /** Records a written row with its index changes (`moves`, `words`). Returns a copy of the row that stays valid. */
  put(table: string, key: string, row: RowView, old: RowView | null, moves?: unknown, words?: unknown): RowView;
}

/**
 * Up to this many `changedBytes`, a batch may apply transactions without saving anything for a rollback, and start
 * again if one is rejected. The limit bounds the work that is then repeated.
 */
export const repeatedBytesMax = 2_097_152;

/**
 * A row that was looked up ahead of the command that needs it. `fields` is the key as the command gives it. `columns`
 * and `keyPlaces` are the schema with which that key was encoded.
 */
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
   * Stores the changes of the command's logged mutation with no means of rolling them back. `OptimisticBatch` sets this
   * function, and applies the batch again if it throws.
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
  /**
   * Set while prefetching tries a write to learn which pages it needs. It receives the entries that the row would
   * change in a text index, and the index is left unchanged.
   */
  takeWords: ((indexKey: string, entries: readonly string[]) => void) | undefined = undefined;
  /**
   * Called with the work that each row causes in a text index, whichever limit that work counts towards. It is not set
   * on a fork.
   */
  onTextWork: ((work: number) => void) | undefined = undefined;
}
