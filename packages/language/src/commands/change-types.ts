import type { Where } from '../queries/query-types.ts';
import type { ExpectedTypes } from '../values/column-types.ts';
import type { WriteToLog } from './effect.ts';
import type { Column, Row } from '../values/value.ts';

/** Selects the changes of a tenant that a watch receives. */
export interface ChangeFilter {
  readonly tenantId: number;
  /** Null selects all tables. */
  readonly table: string | null;
  /** Matches a change if the row satisfies it before or after. Requires `table`. */
  readonly where?: Where;
  /** Ends the watch if a column of `where` has another type. Typed tables set it. Needs protocol version 4. */
  readonly types?: ExpectedTypes;
  /** Selects the messages of this topic instead of changes. Requires that `table` is null. */
  readonly topic?: string;
  /** Selects the direct messages to this inbox instead of changes. Requires that `table` is null. */
  readonly inbox?: string;
}

/** A reader's progress in a change log. */
export interface ChangePlace {
  /** All changes up to and including this position have been read. */
  readonly through: number;
  /** The number of changes read from position `through + 1`, if its changes span several batches. */
  readonly taken: number;
}

/** A change with decoded rows. */
export interface Change {
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
  /** The session of the client that made the change. */
  readonly session: number;
  readonly table: string;
  /** `drop` means that the table was dropped with all its rows. */
  readonly change: WriteToLog['change'];
  readonly before: Row | null;
  readonly after: Row | null;
  /** The table's columns at the time of the change. */
  readonly columns: readonly Column[];
}

export type ChangesRead =
  /** The next batch and the place to resume from. More changes may follow. */
  | { readonly type: 'changes'; readonly changes: readonly Change[]; readonly next: ChangePlace }
  /** The requested changes are no longer retained. History resumes after `oldest`; null if the tenant is gone. */
  | { readonly type: 'gone'; readonly oldest: number | null }
  /** The table was altered and `where` is no longer valid for it, so no further change can match. */
  | { readonly type: 'unfit'; readonly message: string };

/** A computation that yields the work it has done since its last pause, in units of about a microsecond. */
export type Working<T> = Generator<number, T, undefined>;
