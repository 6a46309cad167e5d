export type DecimalMark = '.' | ',';

/**
 * The pattern of an unsigned number with this decimal mark. Its digits may be grouped in threes (`1,234,567`) or in the
 * Indian way (`12,34,567`).
 */
function pattern(mark: DecimalMark): RegExp {
  const other = mark === '.' ? ',' : '.';
  const grouped = String.raw`[1-9]\d{0,2}([${other} '’])\d{3}(?:\2\d{3})*|[1-9]\d?(?:[${other}]\d\d)+[${other}]\d{3}`;
  return new RegExp(String.raw`^(\d*|${grouped})(?:[${mark}](\d*))?([eE][-+]?\d+)?$`);
}

const patterns = { '.': pattern('.'), ',': pattern(',') };
const plain = /^-?\d+$/;
const plainWithPoint = /^-?\d+\.\d+$/;

/** Splits off a sign: leading, trailing, or the parentheses of accountants. */
function signed(text: string): readonly [sign: string, rest: string] {
  if (/^[-−–]/.test(text)) return ['-', text.slice(1)];
  if (text.endsWith('-')) return ['-', text.slice(0, -1)];
  if (text.startsWith('(') && text.endsWith(')')) return ['-', text.slice(1, -1)];
  return ['', text.startsWith('+') ? text.slice(1) : text];
}

/** Rewrites a number as people write it, such as `1.234,5`, in JavaScript's notation. Null if it is not a number. */
export function plainNumber(text: string, mark: DecimalMark): string | null {
  if (plain.test(text) || (mark === '.' && plainWithPoint.test(text))) return text;
  const narrow = text
    .replaceAll(/[\u00a0\u202f\u2009]/g, ' ')
    .replaceAll(/[\uff08-\uff19]/g, (c) => c.normalize('NFKC'));
  const [sign, rest] = signed(narrow);
  const match = patterns[mark].exec(rest);
  if (match === null) return null;
  const [, whole = '', , fraction = '', exponent = ''] = match;
  if (whole === '' && fraction === '') return null;
  return `${sign}${whole.replaceAll(/\D/g, '') || '0'}${fraction === '' ? '' : `.${fraction}`}${exponent}`;
}

/**
 * Whether text that parses as a number is more likely a post code, phone number or part number. As a number it would
 * lose a leading zero, a plus sign, its spaces, or a final point or comma. `12E3` counts too, because programs write
 * exponents with a fraction or a sign, as in `1.2E4`.
 */
export const looksLikeCode = (text: string): boolean =>
  /^([-−–(（]?[0０][\d０-９]|[+＋]|\d+( \d+)+$|\d+[.,]$|\d+[.,]?[eE]\d+$|\d{2,}[eE])/.test(text);

/** Removes trailing zeros. It uses a loop, because the pattern `0+$` takes quadratic time on a long run of digits. */
export function withoutEndZeros(digits: string): string {
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return digits.slice(0, end);
}

/** The significant digits and the exponent, which all spellings of a number share. */
function magnitudeOf(text: string): string {
  const [, whole = '', fraction = '', exponent = '0'] = /^-?(\d+)(?:\.(\d+))?(?:e(.+))?$/i.exec(text) ?? [];
  const digits = (whole + fraction).replace(/^0+/, '');
  return digits === '' ? '0' : `${withoutEndZeros(digits)}e${Number(exponent) + digits.length - fraction.length}`;
}

/** Whether a float gives back every digit of a number in JavaScript's notation. Up to 15 digits always fit. */
export const fitsFloat = (text: string): boolean =>
  (text.length <= 15 && !/[eE]/.test(text)) || magnitudeOf(text) === magnitudeOf(String(Number(text)));

/** Whether the text is a negative zero, which tables store as 0. */
export const isNegativeZero = (text: string): boolean => /^-0+(\.0+)?([eE]|$)/.test(text);

const int64Max = 2n ** 63n - 1n;

/** A 64-bit integer in the form that commands take; null if it is out of range. */
export function int64(value: bigint): number | bigint | null {
  if (value > int64Max || value < -int64Max - 1n) return null;
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** The exact value of a result of `plainNumber`, or null unless it is a 64-bit integer. */
export function wholeNumberOf(text: string): number | bigint | null {
  if (text.length < 16 && plain.test(text)) return Number(text) + 0;
  const digits = /^(-?\d+)(?:\.0*)?$/.exec(text)?.[1];
  if (digits !== undefined) return digits.length > 40 ? null : int64(BigInt(digits));
  return /e/i.test(text) && Number.isSafeInteger(Number(text)) && fitsFloat(text) ? Number(text) + 0 : null;
}
