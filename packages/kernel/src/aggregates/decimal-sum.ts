import { decimalDigitsMax, decimalText } from '@kimberlite/language/values';

const powers: bigint[] = [];

/** Powers of ten, cached. The cache stays small, because exponents are below twice `decimalDigitsMax`. */
const tenTo = (exponent: number): bigint => (powers[exponent] ??= 10n ** BigInt(exponent));

/** An exact sum of decimals, as `units * 10 ** -scale`. Its results depend only on its value, not on its terms. */
export class DecimalSum {
  private units: bigint;
  private scale: number;

  constructor(units = 0n, scale = 0) {
    this.units = units;
    this.scale = scale;
  }

  copy(): DecimalSum {
    return new DecimalSum(this.units, this.scale);
  }

  /** Adds a canonical decimal, or subtracts it. */
  add(text: string, by: 1 | -1 = 1): this {
    const pointAt = text.indexOf('.');
    const units = BigInt(text.replace('.', ''));
    return this.addUnits(by > 0 ? units : -units, pointAt < 0 ? 0 : text.length - pointAt - 1);
  }

  addUnits(units: bigint, scale: number): this {
    if (scale > this.scale) {
      this.units *= tenTo(scale - this.scale);
      this.scale = scale;
    }
    this.units += scale === this.scale ? units : units * tenTo(this.scale - scale);
    return this;
  }

  /** The sum in canonical form. It can have more digits than a column holds. */
  total(): string {
    return decimalText(this.units, this.scale);
  }

  /** The sum divided by `count`, rounded to the digits that a column holds. A tie rounds away from zero, as in SQL. */
  over(count: number): string {
    const size = this.units < 0n ? -this.units : this.units;
    const divisor = BigInt(count) * tenTo(this.scale);
    const whole = size / divisor;
    const scale = Math.max(0, decimalDigitsMax - (whole === 0n ? 0 : String(whole).length));
    const rounded = (2n * size * tenTo(scale) + divisor) / (2n * divisor);
    return decimalText(this.units < 0n ? -rounded : rounded, scale);
  }
}
