import type { ReplicaSummary } from './run-event.ts';

// The data that a report page embeds as JSON. Each text is stored once, in `strings`, and each event is a row of
// numbers, so that a hundred thousand events take a few megabytes.

/** The first number of a row is an index into this list. */
export const rowKinds = [
  /**
   * The remaining columns (`dtUs` is the time since the previous row): dtUs · from · to · family · label · detail ·
   * bytes
   */
  'sent',
  /** dtUs · from · to · row of its `sent`, or -1 · copy · state, or -1 · family · label */
  'received',
  // All others: dtUs · lane, or -1 · text · detail, or -1 · state, or -1
  'disk-started',
  'disk-done',
  'disk-failed',
  'synced',
  'timer',
  'turn',
  'booted',
  'opened',
  'paused',
  'down',
  'executed',
  /** In these rows, the `detail` column is the call's id. */
  'called',
  'returned',
  'connection',
  /** In this row, the `detail` column is the fault's duration in microseconds, or -1 if it has none. */
  'fault',
  'journal',
  'note',
  'failure',
] as const;
export type RowKind = (typeof rowKinds)[number];

export type ReportRow = readonly number[];

/** One call, as the linearizability picture shows it. */
export interface ReportCall {
  readonly id: number;
  readonly client: number;
  /** The register's name, `table/key`. */
  readonly register: string;
  readonly type: string;
  readonly marker: string;
  readonly invokedUs: number;
  /** Null if the call never returned. */
  readonly returnedUs: number | null;
  readonly outcome: 'ok' | 'rejected' | 'not-applied' | 'unknown' | 'open';
  readonly result: string;
  /** The value that a read found. Null for a missing row, and for writes. */
  readonly value: string | null;
  readonly op: number | null;
  /** When a replica first executed it. Null for reads, and if none did. */
  readonly executedUs: number | null;
  /** Whether the call is involved in the failure. */
  readonly suspect: boolean;
}

/** A change of a register's value, in log order. */
export interface RegisterChange {
  readonly register: string;
  readonly atUs: number;
  readonly value: string | null;
  readonly position: number;
}

export interface ReportData {
  readonly title: string;
  readonly failure: { readonly kind: string; readonly message: string; readonly atUs: number } | null;
  /** The command that replays the run. */
  readonly replay: string;
  /** Shown in the page header. */
  readonly facts: readonly (readonly [name: string, value: string])[];
  readonly replicas: number;
  readonly clients: number;
  /** The time of the first row. Each row stores its difference from the previous one. */
  readonly startUs: number;
  readonly rows: readonly ReportRow[];
  readonly strings: readonly string[];
  readonly states: readonly ReplicaSummary[];
  /** The power and state of each replica before the first row. */
  readonly before: readonly { readonly power: 'down' | 'running' | 'paused'; readonly state: number }[];
  /** Row of the failure; the last row when there is none. */
  readonly focusRow: number;
  /** The number of earlier events that the page omits. */
  readonly omitted: number;
  readonly calls: readonly ReportCall[];
  readonly changes: readonly RegisterChange[];
  /** The register to show first. */
  readonly register: string | null;
}
