import type { Aggregate, Aggregates, Column, Condition, OrderBy, Value, Where } from '../../src/index.ts';
import { columnRules } from '../../../language/src/values/column-rules.ts';
import type { Draw } from './draw.ts';
import { withOrder } from './tables.ts';
import { oddValue, valueFor } from './values.ts';

// Random conditions and aggregates for queries and projections.

type Comparison = (value: Value) => Condition;
const likeness: readonly Comparison[] = [(eq) => ({ eq }), (ne) => ({ ne })];
const above: readonly Comparison[] = [(gt) => ({ gt }), (gte) => ({ gte })];
const below: readonly Comparison[] = [(lt) => ({ lt }), (lte) => ({ lte })];
const unlike: readonly Comparison[] = [(ne) => ({ ne }), ...above, ...below];

function conditionOn(draw: Draw, column: Column): Condition {
  const { type } = column;
  const value = (): Value => valueFor(draw, column);
  /** Also compares columns that are never null with null. */
  const valueOrNull = (): Value => (draw.chance(0.1) ? null : value());
  if (type === 'json') return draw.oneOf(likeness)(draw.chance(0.2) ? null : oddValue(draw, type));
  return draw.weighted<Condition>([
    [2, () => ({ in: [value(), value(), valueOrNull()].slice(0, draw.below(4)) })],
    [type === 'text' || type === 'bytes' ? 2 : 0, () => ({ prefix: oddValue(draw, type) })],
    [2, () => ({ eq: valueOrNull() })],
    [1, () => ({ ...draw.oneOf(above)(value()), ...draw.oneOf(below)(value()) })],
    [3, () => draw.oneOf(unlike)(valueOrNull())],
  ]);
}

const nestingMax = 3;

export function someWhere(draw: Draw, columns: readonly Column[], depth = 0): Where {
  const part = (): Where => someWhere(draw, columns, depth + 1);
  const test = (): Where => {
    const column = draw.oneOf(columns);
    return { [column.name]: conditionOn(draw, column) };
  };
  if (depth === nestingMax) return test();
  return draw.weighted<Where>([
    [6, test],
    [2, () => ({ and: [part(), part()] })],
    [1, () => ({ or: [part(), part()] })],
    [1, () => ({ not: part() })],
  ]);
}

export const someOrder = (draw: Draw, columns: readonly Column[]): readonly OrderBy[] =>
  draw
    .some(withOrder(columns), 3)
    .map(({ name: column }) => ({ column, direction: draw.oneOf(['asc', 'asc', 'desc'] as const) }));

/** A row count, and up to three aggregates of columns. */
export function someAggregates(draw: Draw, columns: readonly Column[]): Aggregates {
  const ofColumn = (): Aggregate => {
    const { name, type } = draw.oneOf(withOrder(columns));
    const ofAny: readonly Aggregate[] = [{ min: name }, { max: name }];
    return draw.oneOf(columnRules[type].isSummable ? [...ofAny, { sum: name }, { avg: name }] : ofAny);
  };
  const made = Array.from({ length: 1 + draw.below(3) }, (_, i) => [`made${i}`, ofColumn()] as const);
  return { rows: 'count', ...Object.fromEntries(made) };
}
