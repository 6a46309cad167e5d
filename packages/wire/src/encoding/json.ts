import { err, nestingMax, ok, type Result } from '@kimberlite/base';
import { type JsonValue, toBase64 } from '@kimberlite/kernel';
import { firstRoundedNumber } from './json-numbers.ts';

// Converts values to JSON for people and scripts: an int beyond ±(2^53 − 1) is a decimal string, bytes are base64, and
// a timestamp is its microseconds. The kernel accepts the same forms as input, and interprets a string by its column's
// type.

export { toBase64 };

const safeMax = BigInt(Number.MAX_SAFE_INTEGER);

/** Converts rows, outcomes, answers and errors to JSON values. Undefined fields are omitted. */
export function toJson(value: unknown): JsonValue {
  if (value === null || value === undefined) return null;
  if (typeof value === 'bigint') return value >= -safeMax && value <= safeMax ? Number(value) : value.toString();
  if (typeof value === 'number' || typeof value === 'string' || typeof value === 'boolean') return value;
  if (value instanceof Uint8Array) return toBase64(value);
  if (Array.isArray(value)) return value.map(toJson);
  if (typeof value !== 'object') return null;
  const object: Record<string, JsonValue> = {};
  for (const [key, item] of Object.entries(value)) if (item !== undefined) object[key] = toJson(item);
  return object;
}

const jsonDepthMax = 2 * nestingMax;

/** Finds what is valid in JSON but not in a command. Recursion is bounded by a fixed depth. */
function objection(value: unknown, depth: number): string | null {
  if (typeof value !== 'object' || value === null) return null;
  if (depth > jsonDepthMax) return `it nests deeper than ${jsonDepthMax}`;
  if (Object.hasOwn(value, '__proto__')) return 'an object has the key "__proto__"';
  for (const item of Object.values(value)) {
    const found = objection(item, depth + 1);
    if (found !== null) return found;
  }
  return null;
}

function parseSyntax(text: string): Result<unknown, string> {
  try {
    return ok(JSON.parse(text));
  } catch (thrown) {
    return err(`This is not JSON: ${thrown instanceof Error ? thrown.message : 'unreadable'}`);
  }
}

/** Characters of a number that an error repeats. */
const shownDigitsMax = 40;

function numberObjection(text: string): string | null {
  const number = firstRoundedNumber(text);
  if (number === null) return null;
  const shown = number.length > shownDigitsMax ? `${number.slice(0, shownDigitsMax)}…` : number;
  const forInts = /^-?\d{1,19}$/.test(number) ? ', which an int column also takes' : ', or with fewer digits';
  return `the number ${shown} would become ${Number(number)}; write it as a string${forInts}`;
}

function usable(value: unknown, text: string): Result<unknown, string> {
  const found = objection(value, 0) ?? numberObjection(text);
  return found === null ? ok(value) : err(`This JSON cannot be used: ${found}.`);
}

/**
 * Parses the JSON of a command or query. It refuses a number that it would round. The error is a message for the user.
 */
export function parseJson(text: string): Result<unknown, string> {
  const parsed = parseSyntax(text);
  return parsed.ok ? usable(parsed.value, text) : parsed;
}

/** Like `parseJson`, but reads JSON lines as an array. It stops after `linesMax` of them. */
export function parseJsonOrLines(text: string, linesMax = Number.POSITIVE_INFINITY): Result<unknown, string> {
  const whole = parseSyntax(text);
  if (whole.ok) return usable(whole.value, text);
  const values: unknown[] = [];
  for (const { 0: line, index } of text.matchAll(/\S[^\n]*/g)) {
    const parsed = parseSyntax(line);
    if (!parsed.ok && values.length === 0) return whole;
    const value = parsed.ok ? usable(parsed.value, line) : parsed;
    if (!value.ok) return err(`Line ${text.slice(0, index).split('\n').length}: ${value.error}`);
    if (values.push(value.value) >= linesMax) break;
  }
  return values.length === 0 ? whole : ok(values);
}
