import { err, ok, type Result } from '@kimberlite/base';
import type { Value, Where } from '@kimberlite/client';
import { type ColumnType, columnRules } from '@kimberlite/kernel';
import { toBase64 } from '@kimberlite/wire';

export interface Column {
  readonly name: string;
  /** Without the `?` of a nullable column. */
  readonly type: string;
}

/** The microseconds from 1970 to the years 0000 and 10000. ISO 8601 has no four-digit year outside them. */
const isoRangeUs = [-62_167_219_200_000_000n, 253_402_300_800_000_000n] as const;

/** ISO 8601 in UTC, with as many digits as the value needs. */
function timestampText(value: number | bigint): string {
  const us = BigInt(value);
  if (us < isoRangeUs[0] || us >= isoRangeUs[1]) return String(us);
  const fraction = ((us % 1_000_000n) + 1_000_000n) % 1_000_000n;
  const seconds = new Date(Number((us - fraction) / 1000n)).toISOString().slice(0, -5);
  return `${seconds}${`.${String(fraction).padStart(6, '0')}`.replace(/\.0{6}$|000$/, '')}Z`;
}

/** A value's full text, which `keyCondition` reads back. Bytes are base64, as in the HTTP API. */
export function textOf(value: Value, type: string, indent = 0): string {
  if (value instanceof Uint8Array) return toBase64(value);
  // Check the value as well as the type, because the column may have been replaced since the page read its type.
  const isWhole = typeof value === 'bigint' || (typeof value === 'number' && Number.isInteger(value));
  if (type === 'timestamp' && isWhole) return timestampText(value);
  if (typeof value === 'bigint' || (typeof value === 'string' && type !== 'json')) return String(value);
  return JSON.stringify(value, null, indent);
}

const parseJson = (text: string): Value | undefined => {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
};

const parseInteger = (text: string): bigint | undefined => (/^-?\d+$/.test(text) ? BigInt(text) : undefined);

type Parser = (text: string) => Value | undefined;

/**
 * Parsers for user input, by column type. Each returns undefined for invalid text. Base64 and ISO 8601 are passed on as
 * text, because the kernel parses them.
 */
const parsers: Readonly<Record<string, Parser>> = {
  int: parseInteger,
  float: (text) => (text !== '' && Number.isFinite(Number(text)) ? Number(text) : undefined),
  bool: (text) => (text === 'true' ? true : text === 'false' ? false : undefined),
  timestamp: (text) => parseInteger(text) ?? text,
  bytes: (text) => text,
  json: parseJson,
  decimal: columnRules.decimal.toCell,
  uuid: columnRules.uuid.toCell,
} satisfies Record<Exclude<ColumnType, 'text'>, Parser>;

/** What to type for each type of key column. */
export const inputHints: Readonly<Record<string, string>> = {
  int: 'a whole number',
  float: 'a number',
  bool: 'true or false',
  timestamp: 'ISO 8601',
  bytes: 'base64',
  json: 'JSON',
  text: 'text',
  decimal: 'a number of up to 38 digits',
  uuid: 'a UUID',
} satisfies Record<ColumnType, string>;

/** The condition that matches one row, from the text of each key column. */
export function keyCondition(key: readonly Column[], texts: readonly string[]): Result<Where, string> {
  if (texts.length !== key.length)
    return err(`The key needs a value for each of: ${key.map(({ name }) => name).join(', ')}.`);
  const conditions: [string, { eq: Value }][] = [];
  for (const [place, { name, type }] of key.entries()) {
    const text = texts[place] ?? '';
    const value = type === 'text' ? text : parsers[type]?.(text.trim());
    if (value === undefined) return err(`The value for ${name} must be ${inputHints[type]}, but is "${text}".`);
    conditions.push([name, { eq: value }]);
  }
  return ok(Object.fromEntries(conditions));
}
