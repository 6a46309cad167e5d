import { assert } from '@kimberlite/base';

// Exact sums, which are independent of the order of their terms and support subtraction. Queries and projections add
// the same numbers in different orders and must agree to the last bit. Every finite double is an integer multiple of
// 2^-1074, so a sum is kept as an integer times a power of two, and rounded once when it is read.

/** Exponent of the smallest positive double. */
const exponentMin = -1074;
/** Bits in a double's significand. */
const precision = 53;

const bits = new DataView(new ArrayBuffer(8));

/** The trailing zero bits of a non-zero number, which may be negative. */
function trailingZeros(value: bigint): number {
  assert(value !== 0n, 'zero has no lowest bit');
  let zeros = 0;
  // Terminates quickly: a sum has at most a few thousand bits, and each iteration skips 32.
  for (let rest = value; ; rest >>= 32n, zeros += 32) {
    const low = Number(BigInt.asIntN(32, rest));
    if (low !== 0) return zeros + 31 - Math.clz32(low & -low);
  }
}

const bitLength = (value: bigint): number => value.toString(2).length;

/**
 * `numerator / denominator`, both above 0, rounded once to the nearest double, ties to even; Infinity beyond the
 * largest.
 */
function nearest(numerator: bigint, denominator: bigint): number {
  assert(numerator > 0n && denominator > 0n, 'the numerator and denominator are positive');
  let exponent = bitLength(numerator) - bitLength(denominator) - precision;
  // The bit lengths give the quotient's length to within one: at this exponent it has 53 or 54 bits.
  const wide = exponent >= 0 ? numerator : numerator << BigInt(-exponent);
  if (wide / (exponent >= 0 ? denominator << BigInt(exponent) : denominator) >= 1n << BigInt(precision)) exponent++;
  exponent = Math.max(exponent, exponentMin);
  if (exponent > 971) return Number.POSITIVE_INFINITY;
  const upper = exponent >= 0 ? numerator : numerator << BigInt(-exponent);
  const lower = exponent >= 0 ? denominator << BigInt(exponent) : denominator;
  let quotient = upper / lower;
  const twice = (upper - quotient * lower) * 2n;
  if (twice > lower || (twice === lower && (quotient & 1n) === 1n)) quotient += 1n;
  // In a normal number the quotient has all 53 bits, and its top bit adds the missing 1 to the exponent field.
  bits.setBigUint64(0, (BigInt(exponent - exponentMin) << BigInt(precision - 1)) + quotient);
  return bits.getFloat64(0);
}

/** A sum in canonical form: `units * 2 ** exponent`. The exponent is at most 0, and `units` is odd unless it is 0. */
export interface SumParts {
  readonly units: bigint;
  readonly exponent: number;
}

const noParts: SumParts = { units: 0n, exponent: 0 };

/** `a + b`, exactly. */
function join(a: SumParts, b: SumParts): SumParts {
  const low = Math.min(a.exponent, b.exponent);
  const sum = (a.units << BigInt(a.exponent - low)) + (b.units << BigInt(b.exponent - low));
  const spare = low === 0 || sum === 0n ? -low : Math.min(-low, trailingZeros(sum));
  return { units: sum >> BigInt(spare), exponent: low + spare };
}

function partsOf(value: number): SumParts {
  assert(Number.isFinite(value), 'only finite numbers are stored');
  if (Number.isInteger(value)) return { units: BigInt(value), exponent: 0 };
  bits.setFloat64(0, value);
  const high = bits.getUint32(0);
  const field = (high >>> 20) & 0x7ff;
  const fraction = (BigInt(high & 0xfffff) << 32n) | BigInt(bits.getUint32(4));
  const size = field === 0 ? fraction : fraction | (1n << 52n);
  return { units: value < 0 ? -size : size, exponent: Math.max(field, 1) - 1 + exponentMin };
}

/** The exact rounding error of `sum = a + b` (Knuth's TwoSum). NaN near overflow. */
export function lostIn(sum: number, a: number, b: number): number {
  const back = sum - a;
  return a - (sum - back) + (b - back);
}

/**
 * An exact sum of ints or finite floats. Most terms cost a few floating-point additions, whose rounding errors are
 * summed too. Any remaining error goes into a bigint.
 */
export class ExactSum {
  private kept: SumParts;
  private high = 0;
  private low = 0;

  constructor(parts: SumParts = noParts) {
    this.kept = parts;
  }

  /** The inverse of `cells`. */
  static fromCells(first: number | string, second: number): ExactSum {
    if (typeof first === 'string') return new ExactSum({ units: BigInt(first), exponent: second });
    const sum = new ExactSum();
    sum.high = first;
    sum.low = second;
    return sum;
  }

  /**
   * The sum in canonical form, as two cells. If two doubles can hold it exactly, they are the nearest double and the
   * remainder. Otherwise the cells are `SumParts`: the units as text, and the exponent.
   */
  cells(): readonly [number | string, number] {
    const near = this.high + this.low;
    const lost = lostIn(near, this.high, this.low);
    if (this.kept.units === 0n && Number.isFinite(lost)) return [near, lost];
    const parts = this.parts();
    const rest = new ExactSum(parts);
    const high = rest.toFloat();
    if (Number.isFinite(high)) {
      rest.subtract(high);
      const low = rest.toFloat();
      rest.subtract(low);
      if (rest.parts().units === 0n) return [high, low];
    }
    return [String(parts.units), parts.exponent];
  }

  copy(): ExactSum {
    return new ExactSum(this.parts());
  }

  add(value: number | bigint): void {
    if (typeof value === 'bigint') {
      this.kept = join(this.kept, { units: value, exponent: 0 });
      return;
    }
    const high = this.high + value;
    const lost = lostIn(high, this.high, value);
    const low = this.low + lost;
    if (lostIn(low, this.low, lost) === 0) {
      this.high = high;
      this.low = low;
    } else this.kept = join(this.kept, partsOf(value));
  }

  /** Subtracts a value that was added before. */
  subtract(value: number | bigint): void {
    this.add(-value);
  }

  /** Equal sums have equal parts, whatever their terms were. */
  parts(): SumParts {
    return join(join(this.kept, partsOf(this.high)), partsOf(this.low));
  }

  private get isDouble(): boolean {
    return this.low === 0 && this.kept.units === 0n;
  }

  /** The sum of ints, exact. */
  toInt(): bigint {
    if (this.isDouble) return BigInt(this.high);
    const { units, exponent } = this.parts();
    assert(exponent === 0, 'a sum of integers is an integer');
    return units;
  }

  /** The sum as the nearest double; infinite where it lies beyond the largest one. */
  toFloat(): number {
    const near = this.high + this.low;
    return this.kept.units === 0n && Number.isFinite(near) ? near + 0 : this.over(1);
  }

  /** The sum divided by `count` (at least 1), as the nearest double. */
  over(count: number): number {
    assert(Number.isSafeInteger(count) && count > 0, 'a mean has a positive count');
    // Adding zero turns -0 into 0.
    if (this.isDouble) return this.high / count + 0;
    const { units, exponent } = this.parts();
    if (units === 0n) return 0;
    const size = nearest(units < 0n ? -units : units, BigInt(count) << BigInt(-exponent));
    // A negative mean can round to zero, which must not become -0.
    return units < 0n ? 0 - size : size;
  }
}
