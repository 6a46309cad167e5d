import type { ColumnType } from '@kimberlite/kernel';
import type { FileFlags } from '../files/open-records.ts';
import type { ValueFlags } from '../values/read-value.ts';

export type Pairs<T> = readonly (readonly [column: string, value: T])[];

/** The settings of an import of rows. Each has the name of its command-line flag, which errors refer to. */
export interface RowFlags extends FileFlags, ValueFlags {
  readonly table: string;
  /** Other tables, each with the file to import into it. */
  readonly with?: readonly (readonly [table: string, file: string])[];
  readonly tenant?: number;
  readonly create?: boolean;
  readonly primaryKey?: readonly string[];
  readonly dryRun?: boolean;
  readonly resume?: boolean;
  readonly append?: boolean;
  readonly onDuplicate?: 'stop' | 'skip' | 'replace';
  readonly types?: Pairs<ColumnType>;
  readonly rename?: Pairs<string>;
  readonly ignoreColumns?: readonly string[];
}
