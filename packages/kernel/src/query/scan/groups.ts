import type { Cell, ColumnType } from '@kimberlite/language';
import { byteStringAt, decimalOfKey, int64At, PackedWriter, RowView, tags } from '@kimberlite/language/packed';
import { columnRules, decimalText } from '@kimberlite/language/values';
import type { Fold, Grouping } from '../../aggregates/aggregate.ts';
import { DecimalSum } from '../../aggregates/decimal-sum.ts';
import { ExactSum, lostIn } from '../../aggregates/exact-sum.ts';
import { sumOrMean } from '../../aggregates/group.ts';
import type { Cells } from '../../conditions/cells.ts';
import type { Comparable } from '../../conditions/comparable.ts';
import type { Effort } from '../plan/effort.ts';
import { KeyTable, withLength } from './key-table.ts';
import type { Offer, Sink } from './scan.ts';

/** Work of one step of big-integer arithmetic, and the memory of a sum that needs it. */
const bigintWork = 64;
const bigintSumBytes = 400;

/** A decimal of at most this many characters is a safe integer once its point is removed. */
const shortLengthMax = 15;
const powersOfTen = Array.from({ length: shortLengthMax }, (_, exponent) => Number(`1e${exponent}`));

const [minus, point, zero] = [0x2d, 0x2e, 0x30];

/**
 * The sums of decimals in a query's groups. Each is two of the group's numbers: a safe integer of units at `slot + 1`,
 * and their scale at `slot + 2`. What does not fit there goes into a bigint.
 */
class DecimalSums {
  private readonly effort: Effort;
  private readonly remainders = new Map<number, DecimalSum>();

  constructor(effort: Effort) {
    this.effort = effort;
  }

  /** Adds the packed decimal at `at`. */
  add(numbers: Float64Array, slot: number, data: DataView, at: number): void {
    const length = data.getInt32(at + 1);
    const end = at + 5 + length;
    if (length > shortLengthMax) return void this.remainderOf(slot).add(byteStringAt(data, at + 5, end));
    const isNegative = data.getUint8(at + 5) === minus;
    let units = 0;
    let scale = 0;
    for (let next = isNegative ? at + 6 : at + 5; next < end; next++) {
      const byte = data.getUint8(next);
      if (byte === point) scale = end - next - 1;
      else units = units * 10 + (byte - zero);
    }
    this.addUnits(numbers, slot, isNegative ? -units : units, scale);
  }

  private addUnits(numbers: Float64Array, slot: number, units: number, scale: number): void {
    const oldUnits = numbers[slot + 1] as number;
    const oldScale = (numbers[slot + 2] as number) | 0;
    const common = scale > oldScale ? scale : oldScale;
    const a = oldUnits * (powersOfTen[common - oldScale] as number);
    const b = units * (powersOfTen[common - scale] as number);
    // This test also catches a rounded product, because rounding happens only beyond the safe integers.
    const isExact = Math.abs(a) + Math.abs(b) <= Number.MAX_SAFE_INTEGER;
    // On overflow, move the old sum into the bigint and restart from this term, so that one long fraction does not slow
    // down all later terms.
    if (!isExact) this.remainderOf(slot).addUnits(BigInt(oldUnits), oldScale);
    numbers[slot + 1] = isExact ? a + b : units;
    numbers[slot + 2] = isExact ? common : scale;
  }

  private remainderOf(slot: number): DecimalSum {
    let remainder = this.remainders.get(slot);
    if (remainder === undefined) {
      remainder = new DecimalSum();
      this.remainders.set(slot, remainder);
      this.effort.memoryBytes += bigintSumBytes;
    }
    this.effort.work += bigintWork;
    return remainder;
  }

  /** The sum, or the mean of `count` terms. */
  result(numbers: Float64Array, slot: number, isMean: boolean, count: number): string {
    const units = numbers[slot + 1] as number;
    const scale = numbers[slot + 2] as number;
    const remainder = this.remainders.get(slot);
    if (remainder === undefined && !isMean) return decimalText(units, scale);
    const sum = (remainder?.copy() ?? new DecimalSum()).addUnits(BigInt(units), scale);
    this.effort.work += 2 * bigintWork;
    return isMean ? sum.over(count) : sum.total();
  }
}

/** Memory of a minimum or maximum, apart from its text. */
const extremeBytes = 24;

/**
 * An aggregate with `slot`, the offset of its running totals within each group's part of `Groups.numbers`. Slot 0
 * counts the group's rows.
 */
interface Slotted extends Fold {
  readonly slot: number;
}

/**
 * How many numbers an aggregate keeps for each group. One is the count of its values. A sum adds two doubles, as in
 * `ExactSum` or `DecimalSums`, and a minimum or maximum adds the index of its value.
 */
const slotsOf = ({ kind, place }: Fold): number =>
  place < 0 ? 0 : kind === 'sum' || kind === 'avg' ? 3 : kind === 'min' || kind === 'max' ? 2 : 1;

const result = new PackedWriter();

function packComparable(type: ColumnType, value: Comparable): void {
  const { cell } = columnRules[type];
  if (typeof value !== 'string') return result.cell(cell === 'bool' && value !== null ? value === 1 : value);
  result.u8(cell === 'bytes' ? tags.bytes : tags.text);
  result.byteString(cell === 'decimal' ? decimalOfKey(value) : value);
}

/**
 * Aggregates rows by group, with the same results as a projection. Rows are only added, so it needs far less memory.
 */
export class Groups implements Sink {
  readonly places: readonly number[];
  readonly isSatisfied = null;
  private readonly by: readonly number[];
  private readonly folds: readonly Slotted[];
  private readonly effort: Effort;
  /**
   * Numbers the groups by their `groupBy` values. Like `distinct`, it is created on first use, because creating a
   * `KeyTable` takes longer than a short aggregation.
   */
  private keys: KeyTable | null = null;
  /**
   * The values that `countDistinct` has seen. Each is stored with its slot in `numbers`, which keeps groups and
   * aggregates apart.
   */
  private distinct: KeyTable | null = null;
  private readonly slotsPerGroup: number;
  private numbers: Float64Array;
  /** By slot, the terms of sums that two doubles cannot hold exactly. */
  private readonly remainders = new Map<number, ExactSum>();
  private readonly decimals: DecimalSums;
  private readonly extremes: Comparable[] = [];

  constructor({ by, folds, places }: Grouping, effort: Effort) {
    let slots = 1;
    this.folds = folds.map((fold) => {
      const { kind, place, type } = fold;
      slots += slotsOf(fold);
      return { kind, place, type, slot: place < 0 ? 0 : slots - slotsOf(fold) };
    });
    this.slotsPerGroup = slots;
    this.numbers = new Float64Array(slots);
    this.places = places;
    this.by = by;
    this.effort = effort;
    this.decimals = new DecimalSums(effort);
  }

  /** Without `groupBy` there is one group, even if it has no rows. */
  get size(): number {
    return this.by.length === 0 ? 1 : (this.keys?.size ?? 0);
  }

  take({ cells }: Offer): void {
    const first = this.by.length === 0 ? 0 : this.groupOf(cells) * this.slotsPerGroup;
    const { numbers, folds } = this;
    const { data, offsets } = cells;
    (numbers[first] as number) += 1;
    this.effort.work += folds.length >> 1;
    for (const { kind, place, slot: own } of folds) {
      if (place < 0) continue;
      const at = offsets[place] as number;
      const tag = data.getUint8(at);
      if (tag === tags.null) continue;
      const slot = first + own;
      if (kind === 'sum' || kind === 'avg') {
        if (tag === tags.text) this.decimals.add(numbers, slot, data, at);
        else if (tag === tags.largeInt) this.addRemainder(slot, data.getBigInt64(at + 1));
        else this.addTerm(slot, tag === tags.float ? data.getFloat64(at + 1) : int64At(data, at + 1));
      } else if (kind === 'min' || kind === 'max') this.compareExtreme(slot, cells, place, kind === 'min');
      else if (kind === 'countDistinct' && !this.isNew(slot, cells, place)) continue;
      (numbers[slot] as number) += 1;
    }
  }

  /**
   * A group as a row: its `groupBy` cells, then its aggregates. The view is valid until the next call on any instance.
   */
  row(group: number, version: number): RowView {
    const from = result.reset().beginLength();
    result.i64(version);
    if (this.keys !== null) result.raw(this.keys.cellsOf(group));
    for (const fold of this.folds) {
      const slot = group * this.slotsPerGroup + fold.slot;
      const count = this.numbers[slot] as number;
      if (fold.kind === 'count' || fold.kind === 'countDistinct') result.cell(count);
      else if (count === 0) result.cell(null);
      else if (fold.kind === 'sum' || fold.kind === 'avg') result.cell(this.total(slot, fold, count));
      else packComparable(fold.type, this.extremes[this.numbers[slot + 1] as number] as Comparable);
    }
    result.endLength(from);
    this.effort.work += 4 + (result.length >> 3);
    return new RowView(result, from, 0);
  }

  private isNew(slot: number, cells: Cells, place: number): boolean {
    this.distinct ??= new KeyTable(this.effort);
    return this.distinct.size === this.distinct.add(slot, cells, [place]);
  }

  private groupOf(cells: Cells): number {
    this.keys ??= new KeyTable(this.effort);
    const { size } = this.keys;
    const group = this.keys.add(0, cells, this.by);
    if (group === size) {
      this.numbers = withLength(this.numbers, (size + 1) * this.slotsPerGroup);
      this.effort.memoryBytes += this.slotsPerGroup * Float64Array.BYTES_PER_ELEMENT;
    }
    return group;
  }

  private addTerm(slot: number, value: number): void {
    const { numbers } = this;
    const oldHigh = numbers[slot + 1] as number;
    const oldLow = numbers[slot + 2] as number;
    const high = oldHigh + value;
    const lost = lostIn(high, oldHigh, value);
    const low = oldLow + lost;
    if (lostIn(low, oldLow, lost) !== 0) return this.addRemainder(slot, value);
    numbers[slot + 1] = high;
    numbers[slot + 2] = low;
  }

  private addRemainder(slot: number, value: number | bigint): void {
    if (!this.remainders.has(slot)) {
      this.remainders.set(slot, new ExactSum());
      this.effort.memoryBytes += bigintSumBytes;
    }
    this.remainders.get(slot)?.add(value);
    this.effort.work += bigintWork;
  }

  private total(slot: number, fold: Fold, count: number): Cell {
    if (fold.type === 'decimal') return this.decimals.result(this.numbers, slot, fold.kind === 'avg', count);
    const high = this.numbers[slot + 1] as number;
    const low = this.numbers[slot + 2] as number;
    const remainder = this.remainders.get(slot);
    // Use plain floating-point arithmetic if one double holds the sum exactly, because a single division rounds
    // correctly. Adding 0 turns -0 into 0.
    if (
      remainder === undefined &&
      low === 0 &&
      (columnRules[fold.type].cell === 'float' || Number.isSafeInteger(high))
    ) {
      return (fold.kind === 'avg' ? high / count : high) + 0;
    }
    const sum = remainder?.copy() ?? new ExactSum();
    sum.add(high);
    sum.add(low);
    this.effort.work += 2 * bigintWork;
    return sumOrMean(sum, fold, count);
  }

  private compareExtreme(slot: number, cells: Cells, place: number, isMin: boolean): void {
    const { numbers, extremes, effort } = this;
    const isFirst = numbers[slot] === 0;
    if (isFirst) {
      numbers[slot + 1] = extremes.length;
      effort.memoryBytes += extremeBytes;
    }
    const index = numbers[slot + 1] as number;
    const old = isFirst ? null : (extremes[index] as Comparable);
    if (!isFirst && (isMin ? cells.compare(place, old) >= 0 : cells.compare(place, old) <= 0)) return;
    const value = cells.comparable(place);
    extremes[index] = value;
    if (typeof value === 'string') effort.memoryBytes += value.length - (typeof old === 'string' ? old.length : 0);
  }
}
