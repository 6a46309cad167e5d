import { ok, type Result } from '@kimberlite/base';
import { allowedValueLengthMax, type Column, type KernelError, type Where } from '@kimberlite/language';
import { cellEnd, type RowView } from '@kimberlite/language/packed';
import { withSqlNulls } from '@kimberlite/language/queries';
import { clip } from '@kimberlite/language/rejections';
import { compileWhere } from '../conditions/compile-where.ts';
import { Matcher } from '../conditions/matcher.ts';
import { leavesOf, placesIn, type Predicate } from '../conditions/predicate.ts';
import type { Violation } from '../rejections/build-problem.ts';
import { cellAt } from '../rows/columns.ts';
import type { CompiledCheck, ValueRules } from '../state/schema-records.ts';
import type { TableState } from '../state/state.ts';

// The constraints that one row can be tested for by itself: required columns, allowed values and checks.

function countPasses(predicate: Predicate): ReadonlyMap<number, number> {
  const passes = new Map<number, number>();
  for (const leaf of leavesOf(predicate)) {
    if (leaf.kind !== 'decoded') continue;
    const { place, rules, ignoreCase, composites, steps } = leaf;
    const isLookup = steps.length > 0 && rules.kind === 'equality' && !ignoreCase && composites.length === 0;
    passes.set(place, (passes.get(place) ?? 1) + (isLookup ? 0 : 1));
  }
  return passes;
}

/** Null if the table has no such constraints. As in SQL, a check holds unless it is false: a null makes it unknown. */
export function compileRules(table: TableState, version?: number): Result<ValueRules | null, KernelError> {
  const { columns, defaults } = table;
  const required = columns.flatMap((column, place) => (column.required ? place : []));
  const listed = columns.flatMap(({ values }, place) => (values ? { place, values: new Set(values) } : []));
  const checks: CompiledCheck[] = [];
  for (const { name, where, folding = 'partial' } of table.checks) {
    const predicate = compileWhere(table, withSqlNulls({ not: where.value() as Where }), version, folding);
    if (!predicate.ok) return predicate;
    checks.push({ name, places: placesIn(predicate.value), opposite: predicate.value });
  }
  if (required.length + listed.length + checks.length === 0) return ok(null);
  const any: Predicate = { kind: 'or', parts: checks.map(({ opposite }) => opposite) };
  // Pass only the layout. A reference to the table itself would keep its rows in memory.
  const opposite = new Matcher(any, { columns, defaults });
  const work = opposite.extraWork + ((required.length + listed.length) >> 1);
  return ok({ required, listed, checks, opposite, work, passes: countPasses(any) });
}

/** Counts the bytes of the values that checks had to read in full, as a measure of their work. */
export interface Tested {
  bytes: number;
}

function cellBytes({ defaults }: TableState, row: RowView, place: number): number {
  const at = row.locate(place);
  if (at >= 0) return cellEnd(row.memory.data, at) - at;
  const unstored = defaults[place];
  return typeof unstored === 'string' || unstored instanceof Uint8Array ? unstored.length : 0;
}

const nameAt = ({ columns }: TableState, place: number): string => (columns[place] as Column).name;

/** The first rule that the row breaks. */
export function valueViolation(table: TableState, row: RowView, tested: Tested): Violation | undefined {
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
  if (rules.checks.length === 0) return undefined;
  for (const [place, passes] of rules.passes) tested.bytes += passes * cellBytes(table, row, place);
  const isBroken = rules.opposite.matches(row);
  rules.opposite.cells.unload();
  const broken = isBroken ? rules.checks.find(({ opposite }) => new Matcher(opposite, table).matches(row)) : undefined;
  return broken && { kind: 'check', name: broken.name };
}
