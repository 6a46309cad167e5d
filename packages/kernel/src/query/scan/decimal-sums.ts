import { byteStringAt } from '@kimberlite/language/packed';
import { decimalText } from '@kimberlite/language/values';
import { DecimalSum } from '../../aggregates/decimal-sum.ts';
import type { Effort } from '../plan/effort.ts';

/** Work of one step of big-integer arithmetic, and the memory of a sum that needs it. */
export const bigintWork = 64;
export const bigintSumBytes = 400;

/** The digits of a text up to this length are a safe integer. */
const shortLengthMax = 15;
const powersOfTen = Array.from({ length: shortLengthMax }, (_, exponent) => Number(`1e${exponent}`));

const [minus, point, zero] = [0x2d, 0x2e, 0x30];

/**
 * The sums of decimals in a query's groups. Each is two of the group's numbers: a safe integer of units at `slot + 1`, and
 * their scale at `slot + 2`. What does not fit there goes into a bigint.
 */
export class DecimalSums {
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
    // A result that was rounded is beyond the safe integers.
    const isExact = Math.abs(a) + Math.abs(b) <= Number.MAX_SAFE_INTEGER;
    // The old units move out, so that one long fraction does not slow down all later terms.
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
