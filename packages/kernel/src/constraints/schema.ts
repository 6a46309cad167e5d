import { assert, err, ok, type Result } from '@kimberlite/base';
import type { Prepacked } from '../codec/packed.ts';
import type { OnDelete } from '../command.ts';
import type { KernelError, KernelErrorCode } from '../error.ts';
import { columnLayout, makeTable, type TableParts } from '../state/make-table.ts';
import { emptyRows } from '../state/row-record.ts';
import type { IndexState, TableState } from '../state/state.ts';
import type { StoredFolding } from '../values/case-folding.ts';
import type { Column } from '../values/value.ts';
import { compileRules } from './value-rules.ts';
import { rowSeed } from '../state/entry-digest.ts';

/** A reference as its table stores it. The table with the reference is the child, and the one it names is the parent. */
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

/** A column, reference or check that a table no longer has (see `setting-ids.ts`), and the position at which it lost it. */
export type ReplacedSetting = readonly [id: number, position: number];

/** An AlterTable that is still checking or rewriting rows. The table keeps its old schema until that is done. */
export interface Alteration {
  /** Position of the command. */
  readonly created: number;
  /** The last key that the scan has reached. */
  filled: string;
  /** The table with its new schema. Derived: if a column changes its type, the converted rows up to `filled`. */
  readonly target: TableState;
  /** Derived: the references that only `target` has. */
  readonly added: readonly StoredReference[];
  /** Derived: whether a column changes its type, and the places whose key parts change. */
  readonly convertsRows: boolean;
  readonly rekeyed: readonly number[];
  /** Derived: by key, each index on such a place, with the new entries of the rows up to `filled`. */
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

/** The table with another schema and the same rows. Fails if a check does not fit the columns. */
export function withSchema(
  table: TableState,
  { columns, references, checks }: Schema,
  version?: number,
): Result<TableState, KernelError> {
  const altered = { ...table, ...columnLayout(columns, table.keyPlaces), references, checks };
  const rules = compileRules(altered, version);
  return rules.ok ? ok({ ...altered, rules: rules.value, digest: table.digest.copy() }) : err(rules.error);
}

/** The references that writes must respect, including those that an alteration is adding. */
export const allReferences = ({ references, alteration }: TableState): readonly StoredReference[] =>
  alteration === null ? references : [...references, ...alteration.added];

/** An empty table with the rules of its columns. */
export function newTable(parts: TableParts): TableState {
  const bare = makeTable(parts, emptyRows(rowSeed(parts.tenantId, parts.name)));
  const rules = compileRules(bare);
  assert(rules.ok, 'only a check can fail to compile');
  return rules.value === null ? bare : { ...bare, rules: rules.value };
}
