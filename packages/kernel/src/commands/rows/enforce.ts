import { bulkWork, type Column, type KernelError } from '@kimberlite/language';
import type { RowView } from '@kimberlite/language/packed';
import { showKey } from '@kimberlite/language/rejections';
import { showCell } from '@kimberlite/language/values';
import type { Draft } from '../../draft/draft.ts';
import { isCommandSpent, spend, workProblem } from '../../draft/write-limits.ts';
import type { Violation } from '../../rejections/build-problem.ts';
import { checksTooExpensive, constraintViolation } from '../../rejections/reject-constraint.ts';
import { cellAt } from '../../rows/columns.ts';
import { hasSameCells } from '../../rows/same-cells.ts';
import { shownKeyOf } from '../../rows/shown-key.ts';
import { linkedTable, parentKeyOf, parentOf } from '../../schema/relations.ts';
import { asAltered, isViolation, rekeyProblem } from '../../schema/rewrite.ts';
import { allReferences } from '../../schema/schema.ts';
import { type Tested, valueViolation } from '../../schema/value-rules.ts';
import type { StoredReference } from '../../state/schema-records.ts';
import type { TableState } from '../../state/state.ts';

// Tests a row that is about to be written against its table's constraints, and against those of an alteration in
// progress.

type Failure = KernelError | undefined;

/** Whether a stored row refers to a row that does not exist. */
export function referenceViolation(
  draft: Draft,
  table: TableState,
  reference: StoredReference,
  row: RowView,
): Violation | undefined {
  const parentKey = parentKeyOf(table, reference, row);
  if (parentKey === null || parentOf(draft, table, reference).rows.has(parentKey)) return undefined;
  const values = reference.places.map((place) => {
    const { name, type } = table.columns[place] as Column;
    return [name, showCell(type, cellAt(table, row, place))] as const;
  });
  return {
    kind: 'reference',
    name: reference.name,
    table: reference.table,
    value: showKey(Object.fromEntries(values)),
  };
}

function referenceProblem(draft: Draft, table: TableState, reference: StoredReference, row: RowView): Failure {
  const violation = referenceViolation(draft, table, reference, row);
  return violation && constraintViolation(table, shownKeyOf(table, row), violation);
}

function referencesProblem(draft: Draft, table: TableState, key: string, row: RowView, old: RowView | null): Failure {
  for (const reference of allReferences(table)) {
    if (old !== null && hasSameCells(old, row, reference.places)) continue;
    const parentKey = parentKeyOf(table, reference, row);
    if (parentKey === null || (old !== null && parentKey === parentKeyOf(table, reference, old))) continue;
    if (parentKey === key && reference.table === table.name) continue;
    if (draft.table(table.tenantId, reference.table)?.rows.has(parentKey) === true) continue;
    if (!draft.hasSavepoint) return referenceProblem(draft, table, reference, row);
    draft.defer(() => {
      const child = linkedTable(draft, table.key);
      const stored = child.rows.get(key);
      return stored && referenceProblem(draft, child, reference, stored);
    });
  }
  return undefined;
}

/** Why a row does not fit the schema that its table is being altered to, apart from its references. */
export function alteredViolation(table: TableState, key: string, row: RowView, tested: Tested): Violation | undefined {
  const { alteration } = table;
  if (alteration === null) return undefined;
  const altered = asAltered(table, alteration, key, row);
  return isViolation(altered) ? altered : valueViolation(alteration.target, altered, tested);
}

function valuesProblem(table: TableState, key: string, row: RowView, old: RowView | null, tested: Tested): Failure {
  let violation = valueViolation(table, row, tested);
  if (violation === undefined) {
    violation = alteredViolation(table, key, row, tested);
    // Accept the write if the old row already violated the new schema. The alteration's scan has yet to reach the row,
    // and will report it.
    if (violation && old !== null && alteredViolation(table, key, old, tested)) return undefined;
  }
  return violation && constraintViolation(table, shownKeyOf(table, row), violation);
}

export const isConstrained = ({ rules, references, alteration }: TableState): boolean =>
  rules !== null || references.length > 0 || alteration !== null;

/** Whether the work of its checks depends on the size of a row. */
export const hasCostlyChecks = ({ rules, alteration }: TableState): boolean =>
  (rules?.passes.size ?? 0) + (alteration?.target.rules?.passes.size ?? 0) > 0;

/**
 * Checks a written row against its table's constraints. Under a savepoint, a missing parent is looked for again at its
 * end, so that rows can be written in any order.
 */
export function constraintProblem(
  draft: Draft,
  table: TableState,
  key: string,
  row: RowView,
  old: RowView | null,
): Failure {
  const isCostly = hasCostlyChecks(table);
  if (isCostly && isCommandSpent(draft)) return checksTooExpensive(table);
  const tested = { bytes: 0 };
  const problem = (isCostly ? workProblem(draft, 'small') : undefined) ?? valuesProblem(table, key, row, old, tested);
  if (isCostly) spend(draft, Math.ceil(tested.bytes * bulkWork.decodedByte));
  return problem ?? rekeyProblem(table, key, row) ?? referencesProblem(draft, table, key, row, old);
}
