import { assert, err, ok, type Result } from '@kimberlite/base';
import type { Aggregate, Aggregates, Column, ColumnType, KernelError } from '@kimberlite/language';
import { aggregateKinds } from '@kimberlite/language/validation';
import { columnRules } from '@kimberlite/language/values';
import type { Readable } from '../conditions/compile-where.ts';
import { notSummable } from '../rejections/reject-query.ts';
import { columnNotFound, jsonHasNoOrder } from '../rejections/reject-schema.ts';
import { columnNames, derivedColumn } from '../rows/columns.ts';

// Resolves `groupBy` and `aggregates` against a table's columns.

export type AggregateKind = 'count' | 'sum' | 'avg' | 'min' | 'max' | 'countDistinct';

/** One aggregate, resolved against a table. */
export interface Fold {
  readonly kind: AggregateKind;
  /** Place of its column; -1 for a count of rows. */
  readonly place: number;
  readonly type: ColumnType;
}

/** `groupBy` and `aggregates`, resolved against a table. */
export interface Grouping {
  /** Places of the columns that rows of one group have in common. */
  readonly by: readonly number[];
  readonly folds: readonly Fold[];
  /** Places of all columns that it reads, ascending. */
  readonly places: readonly number[];
  /** The result's columns: those of `by`, then one per aggregate. */
  readonly columns: readonly Column[];
}

/** The aggregate's kind and its column. A count of rows has no column. */
export function partsOf(aggregate: Aggregate): readonly [AggregateKind, string | undefined] {
  if (aggregate === 'count') return ['count', undefined];
  const members: Readonly<Partial<Record<AggregateKind, string>>> = aggregate;
  const kind = aggregateKinds.find((each) => members[each] !== undefined);
  assert(kind !== undefined, 'a validated aggregate has a known kind');
  return [kind, members[kind]];
}

function findColumn(table: Readable, name: string, use: string): Result<readonly [number, Column], KernelError> {
  const place = table.places.get(name);
  const column = place === undefined ? undefined : table.columns[place];
  if (place === undefined || column === undefined) return err(columnNotFound(table, name, columnNames(table)));
  if (column.type !== 'json' || use === 'count') return ok([place, column]);
  return err(jsonHasNoOrder(table, name, use));
}

function compileFold(table: Readable, aggregate: Aggregate): Result<Fold, KernelError> {
  const [kind, name] = partsOf(aggregate);
  if (name === undefined) return ok({ kind, place: -1, type: 'int' });
  const found = findColumn(table, name, kind);
  if (!found.ok) return found;
  const [place, { type }] = found.value;
  if (columnRules[type].isSummable || (kind !== 'sum' && kind !== 'avg')) return ok({ kind, place, type });
  return err(notSummable(table, name, kind));
}

const isCount = ({ kind }: Fold): boolean => kind === 'count' || kind === 'countDistinct';
const resultType = (fold: Fold): ColumnType =>
  isCount(fold) ? 'int' : fold.kind === 'avg' && fold.type === 'int' ? 'float' : fold.type;

export function compileGrouping(
  table: Readable,
  groupBy: readonly string[],
  aggregates: Aggregates,
): Result<Grouping, KernelError> {
  const by: number[] = [];
  const columns: Column[] = [];
  for (const name of groupBy) {
    const found = findColumn(table, name, 'groupBy');
    if (!found.ok) return found;
    const [place, { type, nullable }] = found.value;
    by.push(place);
    columns.push(derivedColumn(table.columns[place], { name, type, nullable }));
  }
  const folds: Fold[] = [];
  for (const [name, aggregate] of Object.entries(aggregates)) {
    const fold = compileFold(table, aggregate);
    if (!fold.ok) return fold;
    folds.push(fold.value);
    const column = { name, type: resultType(fold.value), nullable: !isCount(fold.value) };
    columns.push(derivedColumn(table.columns[fold.value.place], column));
  }
  const read = new Set([...by, ...folds.map(({ place }) => place).filter((place) => place >= 0)]);
  return ok({ by, folds, places: [...read].sort((a, b) => a - b), columns });
}
