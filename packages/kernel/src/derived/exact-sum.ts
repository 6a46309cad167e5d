import { assert } from '@kimberlite/base';

// Sums that do not depend on the order of their terms, and from which a term can be taken away again: queries and
// projections add the same numbers in different orders and must agree to the last bit. Every finite double is a whole
// number of 2^-1074, so a sum is kept as a whole number of some power of two and rounded once, when it is read.

/** Exponent of the least bit of a double. */
const exponentMin = -1074;
/** Bits of the whole number that a double is a power of two times. */
const precision = 53;

const bits = new DataView(new ArrayBuffer(8));

/** Zero bits at the low end of a number that is not 0, in two's complement as well. */
function trailingZeros(value: bigint): number {
  assert(value !== 0n, 'zero has no lowest bit');
  let zeros = 0;
  // A sum has at most a few thousand bits, of which each turn passes 32.
  for (let rest = value; ; rest >>= 32n, zeros += 32) {
    const low = Number(BigInt.asIntN(32, rest));
    if (low !== 0) return zeros + 31 - Math.clz32(low & -low);
  }
}

const bitLength = (value: bigint): number => value.toString(2).length;

/** `numerator / denominator`, both above 0, rounded once to the nearest double, ties to even; Infinity beyond the largest. */
function nearest(numerator: bigint, denominator: bigint): number {
  assert(numerator > 0n && denominator > 0n, 'the numerator and denominator are positive');
  let exponent = bitLength(numerator) - bitLength(denominator) - precision;
  // The lengths give the quotient's within one bit: it has 53 bits at this exponent or 54.
  const wide = exponent >= 0 ? numerator : numerator << BigInt(-exponent);
  if (wide / (exponent >= 0 ? denominator << BigInt(exponent) : denominator) >= 1n << BigInt(precision)) exponent++;
  exponent = Math.max(exponent, exponentMin);
  if (exponent > 971) return Number.POSITIVE_INFINITY;
  const upper = exponent >= 0 ? numerator : numerator << BigInt(-exponent);
  const lower = exponent >= 0 ? denominator << BigInt(exponent) : denominator;
  let quotient = upper / lower;
  const twice = (upper - quotient * lower) * 2n;
  if (twice > lower || (twice === lower && (quotient & 1n) === 1n)) quotient += 1n;
  // The quotient's top bit, where it has all 53, adds the one that the exponent field of a normal number needs.
  bits.setBigUint64(0, (BigInt(exponent - exponentMin) << BigInt(precision - 1)) + quotient);
  return bits.getFloat64(0);
}

/** A sum in its one form: `units * 2 ** exponent`, `units` odd unless the exponent is 0, which is its most. */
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

/** What the processor loses when it adds `b` to `a` and gets `sum`: exact (Knuth's TwoSum), NaN near overflow. */
export function lostIn(sum: number, a: number, b: number): number {
  const back = sum - a;
  return a - (sum - back) + (b - back);
}

/**
 * Exact sum of ints or of finite floats. Nearly every term costs a few additions of the processor, whose rounding errors
 * are summed too; what even those cannot hold goes into a large integer.
 */
export class ExactSum {
  private kept: SumParts;
  private high = 0;
  private low = 0;

  constructor(parts: SumParts = noParts) {
    this.kept = parts;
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

  /** Takes away a value that was added before. */
  subtract(value: number | bigint): void {
    this.add(-value);
  }

  /** Equal sums have equal parts, whatever they were added up from. */
  parts(): SumParts {
    return join(join(this.kept, partsOf(this.high)), partsOf(this.low));
  }

  /** The sum of ints, exact. */
  toInt(): bigint {
    const { units, exponent } = this.parts();
    assert(exponent === 0, 'a sum of integers is an integer');
    return units;
  }

  /** The sum as the nearest double; infinite where it lies beyond the largest one. */
  toFloat(): number {
    return this.over(1);
  }

  /** The sum divided by `count` (at least 1), as the nearest double. */
  over(count: number): number {
    assert(Number.isSafeInteger(count) && count > 0, 'a mean has a positive count');
    const { units, exponent } = this.parts();
    if (units === 0n) return 0;
    const size = nearest(units < 0n ? -units : units, BigInt(count) << BigInt(-exponent));
    // Half the least double, as a mean, is 0, and 0 has no sign.
    return units < 0n ? 0 - size : size;
  }
}
