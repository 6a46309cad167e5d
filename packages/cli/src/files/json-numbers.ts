import { Numeral } from './field.ts';

// JSON.parse keeps neither long integers nor the spelling of numbers. These functions find them in valid JSON text.

/** Strings, brackets and numbers. Matching strings keeps their content from being taken for the others. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|-?\d[\d.eE+-]*/g;

export const isLongInteger = (token: string): boolean => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token));

const replaceLongIntegers = (json: string, replace: (digits: string) => string): string =>
  /\d{16}/.test(json) ? json.replace(tokens, (token) => (isLongInteger(token) ? replace(token) : token)) : json;

/** Parses JSON text, and turns integers beyond 2^53 into decimal strings. Throws as `JSON.parse` does. */
export function parseExact(json: string): unknown {
  // Parse the text as it is first: quotes could make invalid text valid.
  const value: unknown = JSON.parse(json);
  const exact = replaceLongIntegers(json, (digits) => `"${digits}"`);
  return exact === json ? value : JSON.parse(exact);
}

/** Writes numbers beyond 2^53 with an exponent, so that `parseExact` reads them back as numbers. */
export const stringifyExact = (value: unknown): string =>
  replaceLongIntegers(JSON.stringify(value), (digits) => Number(digits).toExponential());

/** Matches every member that `String` would spell differently: by exponent, last zero, length or leading zeros. */
const mayBeRespelled = /:\s*(?:-0[\s,}]|-?(?:[\d.]+[eE]|\d+\.\d*0[\s,}]|[\d.]{16}|0\.0{6}))/;

/** Replaces the numbers directly in `object`, which was parsed from `json`, with numerals where spelling would be lost. */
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
