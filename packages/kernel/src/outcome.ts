import type { KernelError } from './error.ts';
import type { QueryAnswer } from './query/query-types.ts';

/** The data that a successful command returns. */
export type CommandResult =
  /** Transaction: the result of each of its commands, null where one gives none. */
  | { readonly results: readonly (CommandResult | null)[] }
  | QueryAnswer
  /** Upsert: true if the row was inserted, false if it was replaced. */
  | { readonly inserted: boolean }
  /** CreateIndex: the rows indexed so far. `$indexes` shows the progress of a build. */
  | { readonly indexedRows: number; readonly state: 'ready' | 'building' }
  /** CreateProjection: the groups so far. `$projections` shows the progress of a build. */
  | { readonly groups: number; readonly state: 'ready' | 'building' }
  /** Checkpoint, Compact: accepted; the state machine schedules, the node does it. */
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
