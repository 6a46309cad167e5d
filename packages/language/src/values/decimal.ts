// A decimal's cell is its canonical text: an optional "-", the whole part without leading zeros, and a fraction without
// trailing zeros. Equal values have equal text, so only order and arithmetic need the type. The SDK loads this file
// too.

/** Digits before and after the point together, as in SQL's widest common DECIMAL. The 0 of "0.5" does not count. */
export const decimalDigitsMax = 38;

/** Bounds the work of parsing. It leaves room for the zeros that other databases pad a value with. */
const inputLengthMax = 256;

const canonical = /^(?!-0$)-?(?:0|[1-9]\d*)(?:\.\d*[1-9])?$/;
const notation = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/;

/** Whether the text is the canonical form of a number of any size. */
export const isCanonicalDecimal = (text: string): boolean => canonical.test(text);

/** Whether the text is a number in plain or scientific notation, of any size. */
export const isDecimalNotation = (text: string): boolean => notation.test(text);

/** The canonical text of `digits * 10 ** -scale`, or undefined if it has more than `digitsMax` digits. */
function canonicalText(isNegative: boolean, digits: string, scale: number, digitsMax: number): string | undefined {
  let [from, to] = [0, digits.length];
  while (digits[from] === '0') from++;
  if (from === to) return '0';
  while (digits[to - 1] === '0') to--;
  const significant = digits.slice(from, to);
  const wholeDigits = digits.length - scale - from;
  if (Math.max(wholeDigits, significant.length - Math.min(0, wholeDigits)) > digitsMax) return undefined;
  const sign = isNegative ? '-' : '';
  if (wholeDigits <= 0) return `${sign}0.${'0'.repeat(-wholeDigits)}${significant}`;
  if (wholeDigits >= significant.length) return sign + significant.padEnd(wholeDigits, '0');
  return `${sign}${significant.slice(0, wholeDigits)}.${significant.slice(wholeDigits)}`;
}

/** The canonical text of a number such as "19.90" or "1e-7". Undefined if it is malformed or has too many digits. */
export function parseDecimal(text: string): string | undefined {
  if (text.length <= decimalDigitsMax && canonical.test(text)) return text;
  const match = text.length > inputLengthMax ? null : notation.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', exponent = '0'] = match;
  return canonicalText(sign === '-', whole + fraction, fraction.length - Number(exponent), decimalDigitsMax);
}

/** The canonical text of `units * 10 ** -scale`, however many digits it has. `units` is a safe integer or a bigint. */
export const decimalText = (units: number | bigint, scale: number): string =>
  canonicalText(units < 0, String(units < 0 ? -units : units), scale, Number.POSITIVE_INFINITY) as string;
