import { decimalDigitsMax, decimalText, isInt64, normalInt } from '@kimberlite/language/values';

// Arithmetic on cells. A result is undefined if its type cannot hold it. The caller excludes a divisor of 0.

/** An int, a float, or the text of a decimal. */
export type Numeric = number | bigint | string;
export type Arithmetic = 'add' | 'subtract' | 'multiply' | 'divide' | 'quotient' | 'remainder';
type Calculate = (a: Numeric, b: Numeric) => Numeric | undefined;

/** The number `units * 10 ** -scale`. */
type Scaled = readonly [units: bigint, scale: number];

const powers: bigint[] = [];

/** Powers of ten, cached. The cache stays small, because a float's exponent is bounded. */
const tenTo = (exponent: number): bigint => (powers[exponent] ??= 10n ** BigInt(exponent));
const magnitude = (value: bigint): bigint => (value < 0n ? -value : value);

/**
 * A number as integer units and a decimal scale. A float stands for its shortest decimal form, as it does when it is
 * written to a decimal column.
 */
function scaledOf(value: Numeric): Scaled {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return [BigInt(value), 0];
  const [digits = '', exponent = 0] = typeof value === 'string' ? [value] : String(value).split('e');
  const pointAt = digits.indexOf('.');
  const units = BigInt(digits.replace('.', ''));
  const scale = (pointAt < 0 ? 0 : digits.length - pointAt - 1) - Number(exponent);
  return scale < 0 ? [units * tenTo(-scale), 0] : [units, scale];
}

function aligned(a: Numeric, b: Numeric): readonly [a: bigint, b: bigint, scale: number] {
  const [[x, xScale], [y, yScale]] = [scaledOf(a), scaledOf(b)];
  return xScale < yScale ? [x * tenTo(yScale - xScale), y, yScale] : [x, y * tenTo(xScale - yScale), xScale];
}

/** A tie rounds away from zero, as in SQL. */
function roundedRatio(dividend: bigint, divisor: bigint): bigint {
  const size = (2n * magnitude(dividend) + magnitude(divisor)) / (2n * magnitude(divisor));
  return dividend < 0n === divisor < 0n ? size : -size;
}

/** The ratio, rounded to the digits that a decimal holds. */
function decimalRatio(dividend: bigint, divisor: bigint): string | undefined {
  const whole = magnitude(dividend / divisor);
  const scale = Math.max(0, decimalDigitsMax - (whole === 0n ? 0 : String(whole).length));
  const units = roundedRatio(dividend * tenTo(scale), divisor);
  return scale === 0 && magnitude(units) >= tenTo(decimalDigitsMax) ? undefined : decimalText(units, scale);
}

const decimalOf = (units: bigint, scale: number): string | undefined =>
  scale <= decimalDigitsMax && magnitude(units) < tenTo(decimalDigitsMax)
    ? decimalText(units, scale)
    : decimalRatio(units, tenTo(scale));

export const toDecimal = (value: Numeric): string | undefined => decimalOf(...scaledOf(value));

const onDecimals: Readonly<Record<Arithmetic, (a: bigint, b: bigint, scale: number) => string | undefined>> = {
  add: (a, b, scale) => decimalOf(a + b, scale),
  subtract: (a, b, scale) => decimalOf(a - b, scale),
  multiply: (a, b, scale) => decimalOf(a * b, 2 * scale),
  divide: decimalRatio,
  quotient: (a, b) => decimalOf(a / b, 0),
  remainder: (a, b, scale) => decimalOf(a % b, scale),
};

const onNumbers: Readonly<Record<Arithmetic, (a: number, b: number) => number>> = {
  add: (a, b) => a + b,
  subtract: (a, b) => a - b,
  multiply: (a, b) => a * b,
  divide: (a, b) => a / b,
  quotient: (a, b) => Math.round((a - (a % b)) / b),
  remainder: (a, b) => a % b,
};

const onBigints: Readonly<Record<Exclude<Arithmetic, 'divide'>, (a: bigint, b: bigint) => bigint>> = {
  add: (a, b) => a + b,
  subtract: (a, b) => a - b,
  multiply: (a, b) => a * b,
  quotient: (a, b) => a / b,
  remainder: (a, b) => a % b,
};

const intOf = (value: bigint): Numeric | undefined => (isInt64(value) ? normalInt(value) : undefined);
/** Adding 0 turns -0 into 0. */
const floatOf = (value: number): number | undefined => (Number.isFinite(value) ? value + 0 : undefined);

/** The operation for results of this type. A timestamp counts as an int. */
export function calculation(operator: Arithmetic, type: string): Calculate {
  const approximate = onNumbers[operator];
  if (type === 'decimal') return (a, b) => onDecimals[operator](...aligned(a, b));
  if (type === 'float' || operator === 'divide') return (a, b) => floatOf(approximate(Number(a), Number(b)));
  return (a, b) => {
    const result = typeof a === 'number' && typeof b === 'number' ? approximate(a, b) : Number.NaN;
    return Number.isSafeInteger(result) ? result + 0 : intOf(onBigints[operator](BigInt(a), BigInt(b)));
  };
}

/** Negative if `a` is less. */
export function compareNumbers(a: Numeric, b: Numeric): number {
  const [x, y] = typeof a === 'string' || typeof b === 'string' ? aligned(a, b) : [a, b];
  return x < y ? -1 : x > y ? 1 : 0;
}

function roundedTo(value: Numeric, places: number): Scaled {
  const [units, scale] = scaledOf(value);
  if (scale <= places) return [units, scale];
  const kept = roundedRatio(units, tenTo(scale - places));
  return places < 0 ? [kept * tenTo(-places), 0] : [kept, places];
}

export function round(value: Numeric, places: number, type: string): Numeric | undefined {
  const [units, scale] = roundedTo(value, places);
  if (type === 'float') return floatOf(Number(decimalText(units, scale)));
  return type === 'int' ? intOf(units) : decimalOf(units, scale);
}

export function toFixed(value: Numeric, places: number): string {
  const [whole = '', fraction = ''] = decimalText(...roundedTo(value, places)).split('.');
  return places === 0 ? whole : `${whole}.${fraction.padEnd(places, '0')}`;
}
