import { assert } from '@kimberlite/base';
import type { Fold, Grouping } from './aggregate.ts';
import { DecimalSum } from './decimal-sum.ts';
import { ExactSum } from './exact-sum.ts';
import { keyPart } from '../values/key.ts';
import { groupOverheadBytes, distinctValueOverheadBytes, valuesOverheadBytes } from '../limits.ts';
import { type Edit, OrderedMap } from '../collections/ordered-map.ts';
import { isInt64, normalInt } from '../values/text-forms.ts';
import type { Cell, StoredRow } from '../values/value.ts';
import { columnRules } from '../values/column-rules.ts';

// A group of rows and its aggregates. Results depend only on the group's current rows, not on the order of writes, so a
// replica that applied every write agrees with one that loaded a checkpoint.

type Given = Exclude<Cell, null>;

/** Equal values and how many rows have them. */
interface Counted {
  readonly cell: Given;
  readonly count: number;
}

const emptySum = ({ type }: Fold): ExactSum | DecimalSum => (type === 'decimal' ? new DecimalSum() : new ExactSum());

/** Aggregates the non-null values of one column. The minimum and maximum must stay correct when a value is removed. */
class Values {
  private readonly fold: Fold;
  private readonly edit: Edit | null;
  private count: number;
  private readonly sum: ExactSum | DecimalSum | undefined;
  private ordered: OrderedMap<Counted>;

  constructor(fold: Fold, edit: Edit | null, from?: Values) {
    this.fold = fold;
    this.edit = edit;
    this.count = from?.count ?? 0;
    this.sum = fold.kind === 'sum' || fold.kind === 'avg' ? (from?.sum?.copy() ?? emptySum(fold)) : undefined;
    this.ordered = from?.ordered ?? OrderedMap.empty();
  }

  /** Adds or removes one occurrence of a value. Returns the change in bytes. */
  change(cell: Given, by: 1 | -1): number {
    this.count += by;
    if (this.fold.kind === 'count') return 0;
    if (this.sum instanceof DecimalSum) {
      this.sum.add(cell as string, by);
      return 0;
    }
    if (this.sum !== undefined) {
      assert(typeof cell === 'number' || typeof cell === 'bigint', 'only numbers are added up');
      this.sum.add(by === 1 ? cell : -cell);
      return 0;
    }
    const key = keyPart(this.fold.type, false, cell);
    const before = this.ordered.get(key)?.count ?? 0;
    const count = before + by;
    assert(count >= 0, 'only what was added is taken away');
    this.ordered =
      count === 0 ? this.ordered.delete(key, this.edit) : this.ordered.set(key, { cell, count }, this.edit);
    return before === 0 || count === 0 ? by * (key.length + distinctValueOverheadBytes) : 0;
  }

  result(): Cell {
    if (this.fold.kind === 'count') return this.count;
    if (this.fold.kind === 'countDistinct') return this.ordered.size;
    if (this.count === 0) return null;
    if (this.sum instanceof DecimalSum) return this.fold.kind === 'avg' ? this.sum.over(this.count) : this.sum.total();
    if (this.sum !== undefined) return sumOrMean(this.sum, this.fold, this.count);
    return (this.fold.kind === 'min' ? this.ordered.ascend() : this.ordered.descend()).value.cell;
  }

  /** Bytes that one more row with this value would add. */
  growth(cell: Given): number {
    if (this.sum !== undefined || this.fold.kind === 'count') return 0;
    const key = keyPart(this.fold.type, false, cell);
    return this.ordered.has(key) ? 0 : key.length + distinctValueOverheadBytes;
  }
}

/** Null if the result overflows its type. */
export function sumOrMean(sum: ExactSum, { kind, type }: Fold, count: number): Cell {
  if (kind === 'sum' && columnRules[type].cell === 'integer') {
    const whole = sum.toInt();
    return isInt64(whole) ? normalInt(whole) : null;
  }
  const rounded = kind === 'avg' ? sum.over(count) : sum.toFloat();
  return Number.isFinite(rounded) ? rounded : null;
}

/** The rows with equal values in the `by` columns. It reads as one row: those values, then the aggregates. */
export class Group implements StoredRow {
  readonly edit: Edit | null;
  /** The version of the group's source. It cannot be a member row's version, because that row may be removed. */
  readonly version: number;
  /** The number of rows. */
  size: number;
  private readonly grouping: Grouping;
  private readonly common: readonly Cell[];
  private readonly values: readonly Values[];
  private shown: readonly Cell[] | null = null;

  private constructor(grouping: Grouping, common: readonly Cell[], version: number, edit: Edit | null, from?: Group) {
    this.edit = edit;
    this.version = version;
    this.size = from?.size ?? 0;
    this.grouping = grouping;
    this.common = common;
    this.values = grouping.folds.map((fold, i) => new Values(fold, edit, from?.values[i]));
  }

  /** Creates the empty group that this row belongs to. */
  static around(grouping: Grouping, row: readonly Cell[], version: number, edit: Edit | null): Group {
    const common = grouping.by.map((place) => row[place] as Cell);
    return new Group(grouping, common, version, edit);
  }

  /** The group, or a copy of it, that `edit` may change. */
  own(edit: Edit): Group {
    return this.edit === edit ? this : new Group(this.grouping, this.common, this.version, edit, this);
  }

  /** Adds or removes a row with these cells. Returns the change in bytes. */
  change(row: readonly Cell[], by: 1 | -1): number {
    this.size += by;
    this.shown = null;
    let bytes = 0;
    for (const [i, { place }] of this.grouping.folds.entries()) {
      const cell = place < 0 ? null : (row[place] as Cell);
      if (cell !== null) bytes += (this.values[i] as Values).change(cell, by);
    }
    return bytes;
  }

  /** Bytes that one more row would add. */
  growth(row: readonly Cell[]): number {
    let bytes = 0;
    for (const [i, { place }] of this.grouping.folds.entries()) {
      const cell = place < 0 ? null : (row[place] as Cell);
      if (cell !== null) bytes += (this.values[i] as Values).growth(cell);
    }
    return bytes;
  }

  /** Computed on demand, because most groups change many times between reads. */
  get cells(): readonly Cell[] {
    const { grouping, values, common, size } = this;
    this.shown ??= [
      ...common,
      ...grouping.folds.map(({ place }, i) => (place < 0 ? size : (values[i] as Values).result())),
    ];
    return this.shown;
  }
}

/** Bytes that a group counts for, without the values kept for `min` and `max`. */
export const emptyGroupBytes = (grouping: Grouping, key: string): number =>
  key.length + groupOverheadBytes + grouping.folds.length * valuesOverheadBytes;

/** Length of the longest key that the row would add to its group. The usual key limit applies to it. */
export function longestKey({ folds }: Grouping, row: readonly Cell[]): number {
  let longest = 0;
  for (const { kind, place, type } of folds) {
    const cell = kind === 'min' || kind === 'max' || kind === 'countDistinct' ? (row[place] as Cell) : null;
    if (typeof cell === 'string' || cell instanceof Uint8Array) {
      longest = Math.max(longest, keyPart(type, false, cell).length);
    }
  }
  return longest;
}
