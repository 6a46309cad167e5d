import type { Column, KernelErrorCode, OnDelete } from '@kimberlite/language';
import type { Prepacked } from '@kimberlite/language/packed';
import type { StoredFolding } from '@kimberlite/language/values';
import type { Matcher } from '../conditions/matcher.ts';
import type { Predicate } from '../conditions/predicate.ts';
import type { IndexState, TableState } from './state.ts';

/**
 * A reference as its table stores it. The table with the reference is the child, and the one it names is the parent.
 */
export interface StoredReference {
  readonly name: string;
  /** The child's columns, in the order of the parent's primary key. */
  readonly places: readonly number[];
  readonly table: string;
  readonly onDelete: OnDelete;
  /** The name by which the parent finds the child's rows. Null stands for the child's name. */
  readonly inverse: string | null;
}

export interface StoredCheck extends StoredFolding {
  readonly name: string;
  readonly where: Prepacked;
}

/** What AlterTable can change. The constraints ascend by name. */
export interface Schema {
  readonly columns: readonly Column[];
  readonly references: readonly StoredReference[];
  readonly checks: readonly StoredCheck[];
}

/**
 * The id of a column, reference or check definition that an alteration replaced or removed (see `setting-ids.ts`), and
 * the position at which that happened.
 */
export type ReplacedSetting = readonly [id: number, position: number];

/** An AlterTable that is still checking or rewriting rows. The table keeps its old schema until that is done. */
export interface Alteration {
  /** Position of the command. */
  readonly created: number;
  /** The last key that the scan has reached. */
  filled: string;
  /**
   * The table with its new schema. If `convertsRows` is set, it holds the rows up to `filled` in their converted form.
   */
  readonly target: TableState;
  /** Derived: the references that only `target` has. */
  readonly added: readonly StoredReference[];
  /** Whether it rewrites the rows to remove the values of dropped columns. */
  readonly purges: boolean;
  /** Derived: whether the rows are rewritten, and the places whose cells or key parts change. */
  readonly convertsRows: boolean;
  readonly rekeyed: readonly number[];
  /**
   * Derived: a new copy of each index on a column in `rekeyed`, by the index's key. It holds the entries of the rows up
   * to `filled`.
   */
  readonly indexes: Map<string, IndexState>;
}

/** Why an alteration ended without effect. Its text is replicated state. */
export interface AlterationFailure {
  /** Position of its command. */
  readonly position: number;
  readonly code: KernelErrorCode;
  readonly problem: string;
  /** The primary key of the offending row as JSON text, or null if no row is at fault. */
  readonly key: string | null;
}

export interface CompiledCheck {
  readonly name: string;
  readonly places: readonly number[];
  /** Matches the rows that violate it. */
  readonly opposite: Predicate;
}

export interface ValueRules {
  readonly required: readonly number[];
  readonly listed: readonly { readonly place: number; readonly values: ReadonlySet<string> }[];
  readonly checks: readonly CompiledCheck[];
  /** Matches the rows that violate any check. One matcher decodes each value once. */
  readonly opposite: Matcher;
  /**
   * The fixed work of testing a row. It excludes the values that a check must read in full, whose cost depends on their
   * length.
   */
  readonly work: number;
  /**
   * For each column whose value a check reads in full, the number of passes over the value: one to decode it, and one
   * for each search in it.
   */
  readonly passes: ReadonlyMap<number, number>;
}
