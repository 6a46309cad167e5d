import { bulkWork, type Column, type KernelError } from '@kimberlite/language';
import { packedEnd, packedValue, type RowView } from '@kimberlite/language/packed';
import { type PackedWhere, plainWhere, type WhereShape } from '@kimberlite/language/queries';
import { columnRules, toCell } from '@kimberlite/language/values';
import { type Comparable, comparableAt, comparableOf } from '../../conditions/comparable.ts';
import { compileWhere } from '../../conditions/compile-where.ts';
import { Matcher } from '../../conditions/matcher.ts';
import { decodesCells, leavesOf, type OneOf, type Predicate, type Test } from '../../conditions/predicate.ts';
import type { Draft } from '../../draft/draft.ts';
import { spend, workProblem } from '../../draft/write-limits.ts';
import { columnsDiffer } from '../../rejections/reject-row.ts';
import { isStoredForm } from '../../rows/packing.ts';
import { shownKeyOf } from '../../rows/shown-key.ts';
import type { TableState } from '../../state/state.ts';

// The `where` of an Increment or a precondition, which tests one row.

type Leaf =
  | (Omit<Test, 'value'> & { value: Comparable })
  | (Omit<OneOf, 'values' | 'isSorted'> & { values: Comparable[]; isSorted: boolean });

/** The size limit for a prepared guard's operands. It is low because the guard keeps its latest operands in memory. */
const operandBytesMax = 4_096;

/**
 * Reads an operand that can be compared with the column directly. Returns undefined if `compileWhere` must convert or
 * reject it. For example, comparing an int column with a fraction changes the operator.
 */
function operandAt(column: Column, where: PackedWhere, at: number): Comparable | undefined {
  if (isStoredForm(column, where.data.getUint8(at))) return comparableAt(where.data, at);
  const value = columnRules[column.type].isVerbatim ? null : packedValue(where, at);
  const cell = value === null ? undefined : toCell(column.type, value);
  return cell === undefined ? undefined : comparableOf(column.type, cell);
}

/**
 * A `where` that is compiled once for its shape (its columns and operators) and one version of a table's schema. Each
 * call supplies the operands.
 */
class PreparedGuard {
  readonly columns: readonly Column[];
  readonly version: number;
  private readonly matcher: Matcher;
  private readonly leaves: readonly Leaf[];

  constructor({ columns, defaults }: TableState, predicate: Predicate, version: number) {
    this.version = version;
    this.columns = columns;
    // Pass only the layout. A reference to the table itself would keep its rows in memory.
    this.matcher = new Matcher(predicate, { columns, defaults });
    this.leaves = leavesOf(predicate) as Leaf[];
    // Later calls supply their `in` lists unsorted, so the matcher must not bisect them.
    for (const leaf of this.leaves) if (leaf.kind === 'in') leaf.isSorted = false;
  }

  /**
   * Whether the row matches with this call's operands. Undefined if one of them needs the condition to be compiled
   * anew.
   */
  matches(where: PackedWhere, row: RowView): boolean | undefined {
    const { shape, data, from } = where;
    const { leaves, columns, matcher } = this;
    let at = from;
    for (let i = 0; i < leaves.length; i++) {
      const leaf = leaves[i] as Leaf;
      for (let k = 0; k < (shape.arities?.[i] as number); k++) {
        const end = packedEnd(data, at);
        const operand = end - from > operandBytesMax ? undefined : operandAt(columns[leaf.place] as Column, where, at);
        if (operand === undefined) return undefined;
        at = end;
        if (leaf.kind === 'in') leaf.values[k] = operand;
        else if (operand === null && leaf.operator === 'prefix') return undefined;
        else leaf.value = operand;
      }
    }
    const isMet = matcher.matches(row);
    matcher.cells.unload();
    return isMet;
  }
}

/** For each shape of `where`, the guard that was prepared for the table with which it was last used. */
const prepared = new WeakMap<WhereShape, PreparedGuard>();

/** Whether the row matches, or why the conditions cannot be tested. */
function compileAndMatch(draft: Draft, table: TableState, row: RowView, where: PackedWhere): boolean | KernelError {
  const predicate = compileWhere(table, plainWhere(where), draft.version);
  if (!predicate.ok) return predicate.error;
  // Charge work for conditions that decode a whole value, such as `contains`. That needs no version check, because
  // protocol version 1 has no such conditions.
  const isCostly = decodesCells(predicate.value);
  const problem = isCostly ? workProblem(draft, 'small') : undefined;
  if (problem !== undefined) return problem;
  const matcher = new Matcher(predicate.value, table);
  const isMet = matcher.matches(row);
  if (isCostly) spend(draft, Math.ceil(matcher.cells.bytesRead * bulkWork.decodedByte));
  else if (where.shape.arities !== null) {
    // Cache the guard only if it accepts this call's operands unconverted. Converting an operand can change the
    // compiled operator, which would be wrong for later calls.
    const guard = new PreparedGuard(table, predicate.value, draft.version);
    if (guard.matches(where, row) !== undefined) prepared.set(where.shape, guard);
  }
  return isMet;
}

/** The rejection if the row does not satisfy `where`. */
export function guardFailure(
  draft: Draft,
  table: TableState,
  row: RowView,
  where: PackedWhere,
): KernelError | undefined {
  const guard = prepared.get(where.shape);
  const isPrepared = guard?.columns === table.columns && guard.version === draft.version;
  const isMet = (isPrepared ? guard.matches(where, row) : undefined) ?? compileAndMatch(draft, table, row, where);
  if (isMet !== false) return isMet === true ? undefined : isMet;
  return columnsDiffer(table, shownKeyOf(table, row), Object.keys(where.shape.template), row.version);
}
