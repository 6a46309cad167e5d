// JSON.parse turns every number into the nearest double. These functions find the numbers that this changes.

/** Significant digits that identify every double. C's `%.17g` and some JSON libraries always print this many. */
const doubleDigitsMax = 17;

/** The most that `toPrecision` prints. */
const printedDigitsMax = 100;

/** A number of at most this many characters and without an exponent always keeps its value as a double. */
const safeLengthMax = 15;

/**
 * A number's magnitude as its significant digits and the power of ten that they start at. Equal values give equal
 * parts.
 */
function decimalOf(number: string): readonly [digits: string, exponent: number] {
  const [mantissa = '', exponent = '0'] = number.replace(/^-/, '').split(/[eE]/);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first === -1) return ['', 0];
  let end = digits.length;
  while (digits[end - 1] === '0') end--;
  return [digits.slice(first, end), Number(exponent) + whole.length - first];
}

/**
 * Whether a JSON number keeps its value as a double, which means that printing the double gives that value again. A
 * fraction also passes if it is the double printed to 16 or 17 digits, such as 0.10000000000000001, or to more digits
 * with an exponent, as NumPy prints it. An integer gets no such allowance, because it may be an id.
 */
export function fitsDouble(number: string): boolean {
  const value = Number(number);
  if (String(value) === number) return true;
  if (!Number.isFinite(value)) return false;
  const [digits, exponent] = decimalOf(number);
  const isSameAs = (printed: string): boolean => {
    const other = decimalOf(printed);
    return other[0] === digits && other[1] === exponent;
  };
  if (isSameAs(String(value))) return true;
  const digitsMax = /[eE]/.test(number) ? printedDigitsMax : number.includes('.') ? doubleDigitsMax : 0;
  if (digits.length > digitsMax) return false;
  // Also accept a tie that was rounded down to an even digit, as C prints it. `toPrecision` would round it up.
  const isTie = /[02468]$/.test(digits) && decimalOf(value.toPrecision(printedDigitsMax))[0] === `${digits}5`;
  return isTie || isSameAs(value.toPrecision(digits.length));
}

/** The index after the string that opens at `start`. */
function stringEnd(json: string, start: number): number {
  for (let quote = json.indexOf('"', start + 1); quote !== -1; quote = json.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (json[quote - backslashes - 1] === '\\') backslashes++;
    if (backslashes % 2 === 0) return quote + 1;
  }
  return json.length;
}

/** The first number in valid JSON text that does not fit a double, or null. */
export function firstRoundedNumber(json: string): string | null {
  if (!/[\d.]{16}|\d[eE]/.test(json)) return null;
  const tokens = /"|-?\d[\d.]*([eE][+-]?\d+)?/g;
  for (let found = tokens.exec(json); found !== null; found = tokens.exec(json)) {
    const [token, exponent] = found;
    if (token === '"') tokens.lastIndex = stringEnd(json, found.index);
    else if ((exponent !== undefined || token.length > safeLengthMax) && !fitsDouble(token)) return token;
  }
  return null;
}
