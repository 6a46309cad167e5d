import { assert, err, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/language';
import { rowSeed } from '../rows/entry-hash.ts';
import { emptyRows } from '../rows/row-record.ts';
import { columnLayout, makeTable, type TableParts } from '../state/make-table.ts';
import type { Schema, StoredReference } from '../state/schema-records.ts';
import type { TableState } from '../state/state.ts';
import { compileRules } from './value-rules.ts';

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
