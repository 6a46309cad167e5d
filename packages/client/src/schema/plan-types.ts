import type { CommandInput, CreateTable, Row } from '@kimberlite/language';
import type { Entry, EntryKey } from './migration-log.ts';
import type { Step } from './migration-steps.ts';
import type { ColumnShapes, TableShape } from './table-shape.ts';

/** The rows of `$tables`, `$indexes`, `$projections` and the migration log. */
export interface Catalogue {
  readonly tables: readonly Row[];
  readonly indexes: readonly Row[];
  readonly projections: readonly Row[];
  readonly log: readonly Entry[];
  /** The `table` and `replaced` of `$tables`. Empty if the node is older than that column. */
  readonly replaced: readonly Row[];
}

/** A table as it is when a step runs. */
export interface StepTable {
  readonly name: string;
  readonly columns: ColumnShapes;
  readonly primaryKey: readonly string[];
}

/** The values that a step writes. */
export interface Fill extends Pick<Step, 'name' | 'where' | 'overwrite'> {
  readonly backfill: NonNullable<Step['backfill']>;
  /**
   * Set if the values are already in the form that a command takes, as a validated default is, and so skip a typed
   * table's conversion.
   */
  readonly isStoredForm?: true;
}

export type Work =
  | { readonly kind: 'command'; readonly command: CommandInput }
  | { readonly kind: 'backfill'; readonly table: StepTable; readonly fill: Fill }
  /** Makes a column required. `fills` replace the nulls that remain, or that other clients write meanwhile. */
  | { readonly kind: 'require'; readonly table: StepTable; readonly column: string; readonly fills: readonly Fill[] };

/** Work that is reported together. */
export interface Stage {
  readonly texts: string[];
  readonly works: Work[];
  /** The log entry that is started before the work and finished after it. */
  readonly entry?: EntryKey;
  /** The renamed or dropped columns, as text that is stored in the log entry before the work starts. */
  readonly note?: string | null;
  /** If the cluster rejects the work, it is reported as kept, and the migration goes on. */
  readonly isOptional?: true;
  /**
   * An id for work whose completion does not show in the schema. A migration remembers the id, so that it does not
   * repeat the work each time that it plans again.
   */
  readonly onceAs?: string;
}

export interface Plan {
  readonly stages: Stage[];
  readonly refused: string[];
  /** Differences that are left as they are, because a newer version of the application made them. */
  readonly kept: string[];
}

/** An existing table while its changes are planned. */
export interface TablePlanning {
  readonly create: CreateTable;
  readonly shape: TableShape;
  /** The rows of `$indexes` by name, which all tables share. */
  readonly indexes: Map<string, Row>;
  readonly log: readonly Entry[];
  /** All steps of the table, including those that are done. */
  readonly steps: readonly Step[];
  readonly plan: Plan;
}

export const commandStage = (text: string | null, command: CommandInput): Stage => ({
  texts: text === null ? [] : [text],
  works: [{ kind: 'command', command }],
});
