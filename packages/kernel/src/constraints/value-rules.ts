import { ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../error.ts';
import { allowedValueLengthMax } from '../limits.ts';
import { Matcher } from '../query/matcher.ts';
import type { Where } from '../query/query-types.ts';
import { withSqlNulls } from '../query/sql-nulls.ts';
import { compileWhere, decodesCells, placesIn } from '../query/where-operators.ts';
import type { Violation } from '../rejections/build-problem.ts';
import { clip } from '../rejections/shown-values.ts';
import type { TableState } from '../state/state.ts';
import { cellAt } from '../values/columns.ts';
import type { Column, StoredRow } from '../values/value.ts';

// The constraints that one row can be tested for by itself: required columns, allowed values and checks.

interface CompiledCheck {
  readonly name: string;
  readonly places: readonly number[];
  /** Matches the rows that violate it. */
  readonly opposite: Matcher;
}

export interface ValueRules {
  readonly required: readonly number[];
  readonly listed: readonly { readonly place: number; readonly values: ReadonlySet<string> }[];
  readonly checks: readonly CompiledCheck[];
  /** Whether a check decodes whole values, so that its work must be counted. */
  readonly isCostly: boolean;
}

/** Null if the table has no such constraints. As in SQL, a check holds unless it is false: a null makes it unknown. */
export function compileRules(table: TableState): Result<ValueRules | null, KernelError> {
  const { columns, defaults } = table;
  const required = columns.flatMap((column, place) => (column.required ? place : []));
  const listed = columns.flatMap(({ values }, place) => (values ? { place, values: new Set(values) } : []));
  const checks: CompiledCheck[] = [];
  let isCostly = false;
  for (const { name, where } of table.checks) {
    const predicate = compileWhere(table, withSqlNulls({ not: where.value() as Where }));
    if (!predicate.ok) return predicate;
    isCostly ||= decodesCells(predicate.value);
    // Not the table itself, which would keep its rows alive.
    const opposite = new Matcher(predicate.value, { columns, defaults });
    checks.push({ name, places: placesIn(predicate.value), opposite });
  }
  return ok(required.length + listed.length + checks.length === 0 ? null : { required, listed, checks, isCostly });
}

/** Bytes that checks have decoded or compared. */
export interface Tested {
  bytes: number;
}

const nameAt = ({ columns }: TableState, place: number): string => (columns[place] as Column).name;

/** The first rule that the row breaks. */
export function valueViolation(table: TableState, row: StoredRow, tested: Tested): Violation | undefined {
  const { rules } = table;
  if (rules === null) return undefined;
  for (const place of rules.required) {
    if (cellAt(table, row, place, 0) === null) return { kind: 'required', name: nameAt(table, place) };
  }
  for (const { place, values } of rules.listed) {
    const value = cellAt(table, row, place, allowedValueLengthMax + 1) as string | null;
    if (value === null || values.has(value)) continue;
    return { kind: 'values', name: nameAt(table, place), value: clip(value), allowed: clip([...values].join(', ')) };
  }
  for (const { name, opposite } of rules.checks) {
    opposite.cells.bytesRead = 0;
    const isBroken = opposite.matches(row);
    tested.bytes += opposite.cells.bytesRead;
    opposite.cells.unload();
    if (isBroken) return { kind: 'check', name };
  }
  return undefined;
}
