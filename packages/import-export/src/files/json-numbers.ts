import { fitsDouble } from '@kimberlite/wire';
import { isNegativeZero } from '../values/numbers.ts';
import { Numeral } from './field.ts';

// JSON.parse keeps neither long integers nor the spelling of numbers. These functions find them in valid JSON text.

/**
 * Matches JSON strings, brackets and numbers. Strings are matched whole, so that brackets and digits inside them are
 * skipped.
 */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|-?\d[\d.eE+-]*/g;

export const isJsonNumber = (text: string): boolean => /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/.test(text);

export const isLongInteger = (token: string): boolean => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));

/** Whether the token is a number that would lose precision as a 64-bit float. */
export const isInexact = (token: string): boolean => !token.startsWith('"') && /\d/.test(token) && !fitsDouble(token);

/** Whether a json column cannot store this JSON number as the same number. */
export const isUnstorable = (token: string): boolean =>
  isLongInteger(token) || isInexact(token) || isNegativeZero(token);

/** A quick test that matches every JSON text with a number that cannot be stored exactly, and few other texts. */
const mayBeUnstorable = /(?:^|[:,[])\s*(?:-?[\d.]{16}|-?[\d.]+[eE][-+]?\d{3}|-0(?![.\d]*[1-9]))/;

/** The numbers of JSON text that a json column cannot store as they are. */
export const unstorableInText = (json: string): readonly string[] =>
  mayBeUnstorable.test(json) ? (json.match(tokens) ?? []).filter(isUnstorable) : [];

/** Lists the numbers that cannot be stored exactly in a value from the JSON reader. */
export function unstorableIn(value: unknown): readonly string[] {
  if (typeof value === 'bigint') return [String(value)];
  if (value instanceof Numeral) return isUnstorable(value.text) ? [value.text] : [];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(unstorableIn) : [];
}

/**
 * Parses JSON text. Integers beyond 2^53 become strings, and so do other numbers that a float would round, unless
 * `rounds` is true. Throws as `JSON.parse` does.
 */
export function parseExact(json: string, rounds: boolean): unknown {
  // Parse the original text first, to validate it. Putting quotes around long numbers, as is done below, could make
  // invalid JSON valid.
  const value: unknown = JSON.parse(json);
  if (!mayBeUnstorable.test(json)) return value;
  const exact = json.replace(tokens, (token) =>
    isLongInteger(token) || (!rounds && isInexact(token)) ? `"${token}"` : token,
  );
  return exact === json ? value : JSON.parse(exact);
}

/** Writes numbers beyond 2^53 with an exponent, so that `parseExact` reads them back as numbers. */
export function stringifyExact(value: unknown): string {
  const json = JSON.stringify(value);
  if (!/\d{16}/.test(json)) return json;
  return json.replace(tokens, (token) => (isLongInteger(token) ? Number(token).toExponential() : token));
}

/**
 * A quick test for an object member whose number `String` might spell differently, such as `1e3`, `1.10`, `-0`,
 * `0.0000001` or a very long number.
 */
const mayBeRespelled = /:\s*(?:-0[\s,}]|-?(?:[\d.]+[eE]|\d+\.\d*0[\s,}]|[\d.]{16}|0\.0{6}))/;

/**
 * Replaces the numbers directly in `object`, which was parsed from `json`, with numerals where spelling would be lost.
 */
export function keepSpellings(object: Record<string, unknown>, json: string): void {
  if (!mayBeRespelled.test(json)) return;
  let [depth, previous] = [0, ''];
  for (const token of json.match(tokens) ?? []) {
    if (token === '{' || token === '[') depth += 1;
    else if (token === '}' || token === ']') depth -= 1;
    else if (depth === 1 && !token.startsWith('"') && String(Number(token)) !== token) {
      const key = JSON.parse(previous) as string;
      // Of repeated keys, the last one counts.
      if (object[key] === Number(token)) object[key] = new Numeral(token);
    }
    previous = token;
  }
}
