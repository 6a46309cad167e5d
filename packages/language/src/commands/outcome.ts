import type { KernelError } from './error.ts';
import type { QueryAnswer } from '../queries/query-types.ts';
import type { Row } from '../values/value.ts';
import type { MoveStatus } from './move-types.ts';

/**
 * A write to one row with `returning`, or one that generated an id or a uuid for its key, which returns the primary
 * key.
 */
export interface RowResult {
  readonly row: Row;
  /** Set by Upsert only. */
  readonly inserted?: boolean;
}

/** InsertMany, UpdateWhere and DeleteWhere. */
export interface CountResult {
  /** The number of rows written or deleted. */
  readonly count: number;
  /** Whether further rows matched and were left unchanged. InsertMany omits it. */
  readonly more?: boolean;
}

/** A CountResult with rows: for `returning`, or if InsertMany generated ids. The rows are in the order of writing. */
export interface RowsResult extends CountResult {
  readonly rows: readonly Row[];
}

/** The data that a successful command returns. */
export type CommandResult =
  /** Transaction: the result of each command, or null for one that returns no data. */
  | { readonly results: readonly (CommandResult | null)[] }
  | QueryAnswer
  /** Upsert: true if the row was inserted, false if it was replaced. */
  | { readonly inserted: boolean }
  | RowResult
  | CountResult
  | RowsResult
  /** A repeated write whose `row` or `rows` were erased, because its tenant has been deleted. */
  | { readonly erased: true }
  /** A command with `ifNotExists` or `ifExists`: true if it changed nothing. */
  | { readonly skipped: boolean }
  /** CreateIndex: the rows indexed so far. `$indexes` shows the progress of a build. */
  | { readonly indexedRows: number; readonly state: 'ready' | 'building'; readonly skipped?: false }
  /** CreateProjection: the groups so far. `$projections` shows the progress of a build. */
  | { readonly groups: number; readonly state: 'ready' | 'building'; readonly skipped?: false }
  /**
   * AlterTable with `change`, `addReferences`, `addChecks` or `purge`. `$tables` shows how one that is building ends.
   */
  | { readonly state: 'ready' | 'building' }
  /** Schedule: when the timer is next due, in microseconds since 1970, and whether `ifNotExists` kept a pending one. */
  | { readonly dueAt: number; readonly skipped: boolean }
  /** Cancel: whether the timer was pending. CancelAction: whether the action existed. */
  | { readonly cancelled: boolean }
  /** StartAction: the generated id. With an id of its own, the command returns `skipped`. */
  | { readonly runId: string }
  /** RetryAction: whether the action had failed or was waiting for its due time. */
  | { readonly retried: boolean }
  /** MoveTenant: the tenant's row of `$moves` after the step. */
  | { readonly move: MoveStatus | null }
  /** Checkpoint and Compact: the request was accepted, and each node will perform it. */
  | { readonly scheduled: true };

/**
 * The result of one command, as plain data for replies and NotifyClient. An idempotent retry returns the original
 * position, op and timestamp, with `isReplay` true.
 */
export type Outcome =
  | {
      readonly ok: true;
      readonly position: number;
      readonly op: number;
      /** The op's timestamp, in microseconds since 1970. */
      readonly timestamp: number;
      readonly isReplay: boolean;
      readonly result?: CommandResult;
    }
  | { readonly ok: false; readonly error: KernelError; readonly position: number };

export const isQueryAnswer = (result: CommandResult): result is QueryAnswer => 'position' in result;

/** Whether a command was rejected only because those before it had used up a limit of their request or op. */
export const isCrowdedOut = (
  error: Pick<KernelError, 'retryable'> & { readonly code: string; readonly scope?: unknown },
): boolean =>
  error.code === 'QuotaExceeded' ? error.scope === 'batch' : error.code === 'StateTransitionFailed' && error.retryable;

const noRows: readonly Row[] = [];

/** The rows in the result of a write or a transaction. */
export function returnedBy(result: CommandResult | null): readonly Row[] {
  if (result === null) return noRows;
  if ('results' in result) return result.results.some(Boolean) ? result.results.flatMap(returnedBy) : noRows;
  if ('row' in result) return [result.row];
  return 'rows' in result && 'count' in result ? result.rows : noRows;
}
