import { isWellFormed, nestingMax, unreachable } from '@kimberlite/base';
import { columnRules, type ColumnType, type JsonValue, rowBytesMax, type Value } from '@kimberlite/kernel';
import { fitsDouble } from '@kimberlite/wire';
import { Bare, type Field, isNested, Numeral, trimmedText } from '../files/field.ts';
import { parseExact } from '../files/json-numbers.ts';
import { type DecimalMark, fitsFloat, plainNumber, wholeNumberOf } from './numbers.ts';
import { Problem } from './problem.ts';
import { type DateOrder, readTimestamp, type TimeFlags } from './timestamps.ts';

/** The flags that say how values are written. */
export interface ValueFlags extends TimeFlags {
  readonly decimal?: DecimalMark;
  readonly null?: readonly string[];
}

/** One way to read the values of a column. */
export interface Reading {
  readonly type: ColumnType;
  readonly decimal: DecimalMark;
  readonly dateOrder: DateOrder;
  /** True for CSV, where a json column holds JSON text. In a JSON file a string is the value itself. */
  readonly isCsv: boolean;
  /** True if --types names the column. A json column then rounds long decimals instead of keeping them as strings. */
  readonly isTypeGiven: boolean;
}

const correctOrNull = 'Correct it, or pass --null with that text if it stands for a missing value.';
const notNumber = new Problem('is not a number', correctOrNull);
export const notWhole = new Problem('is not a whole number of at most 64 bits', 'Correct it, or use a float column.');
export const notDecimal = new Problem(
  'has more digits than a decimal holds',
  'Round it to 38 digits, or use a float or text column.',
);
const notUuid = new Problem('is not a UUID', correctOrNull);
const notBool = new Problem('is not true or false', correctOrNull);
const notText = new Problem('is not text', 'Correct it, or use a json column.');
const notUnicode = new Problem('contains half of a surrogate pair', 'Correct it.');
const notBase64 = new Problem('is not base64', 'Write bytes as base64 with padding.');
const notJson = new Problem('is not JSON', 'Correct it. JSON text needs its own quotes.');
const unusableJson = new Problem(
  `nests deeper than ${nestingMax} levels, or has a "__proto__" key, an infinite number or broken Unicode`,
  'Correct it, or leave the column out with --ignore-columns.',
);
const tooLarge = new Problem(
  `is larger than a row can be (${rowBytesMax} bytes)`,
  'Shorten it, or leave the column out with --ignore-columns.',
);

/** What programs write for a missing number, date or truth value. In a text column these are ordinary text. */
const nullWords = /^(|null|none|nil|na|n\/a|#n\/a|nan|nat|\\n|-|–|—)$/i;

export const isNullWord = (text: string): boolean => text.length <= 4 && nullWords.test(text);

/** Whether a field has no value in a column of any type. */
export const isMissing = (field: Field, flags: ValueFlags): boolean =>
  field === null || field === undefined || (flags.null?.includes(trimmedText(field) ?? '\0') ?? false);

/** Whether a field has no value in a column of this type, although it would have one in a text column. */
export function isNullIn(type: ColumnType, field: Field): boolean {
  const text = type === 'text' || type === 'bytes' || type === 'json' ? null : trimmedText(field);
  return text !== null && isNullWord(text);
}

/** A number in JavaScript's notation, or null if the field is not a number. */
export function numberText(field: Field, mark: DecimalMark): string | null {
  if (field instanceof Numeral) return fitsFloat(field.text) ? String(field.value) : field.text;
  if (typeof field === 'number' || typeof field === 'bigint') return String(field);
  const text = trimmedText(field);
  return text === null ? null : plainNumber(text, mark);
}

function readFloat(field: Field, mark: DecimalMark): Value | Problem {
  const value = Number(numberText(field, mark) ?? Number.NaN);
  return Number.isFinite(value) ? value + 0 : notNumber;
}

function readInt(field: Field, mark: DecimalMark): Value | Problem {
  const text = numberText(field, mark);
  return text === null ? notNumber : (wholeNumberOf(text) ?? notWhole);
}

/** The canonical form of a result of `numberText`, or null if it has too many digits. */
export const decimalOf = (text: string): string | null =>
  (columnRules.decimal.toCell(text) as string | undefined) ?? null;

function readDecimal(field: Field, mark: DecimalMark): Value | Problem {
  const text = numberText(field, mark);
  return text === null ? notNumber : (decimalOf(text) ?? notDecimal);
}

const uuidForms = /^(?:urn:uuid:)?(\{?)([\da-f]{8})(-?)([\da-f]{4})\3([\da-f]{4})\3([\da-f]{4})\3([\da-f]{12})(\}?)$/;

function readUuid(field: Field): Value | Problem {
  const [, open, first, , ...rest] = uuidForms.exec(trimmedText(field)?.toLowerCase() ?? '') ?? [];
  const close = rest.pop();
  return first === undefined || open?.length !== close?.length ? notUuid : [first, ...rest].join('-');
}

export const scalarText = (field: Field): string =>
  trimmedText(field) ?? (isNested(field) ? '' : (numberText(field, '.') ?? String(field)));

function readBool(field: Field): Value | Problem {
  const text = scalarText(field);
  if (/^(true|t|yes|y|on|1|wahr)$/i.test(text)) return true;
  return /^(false|f|no|n|off|0|falsch)$/i.test(text) ? false : notBool;
}

function readText(field: Field): Value | Problem {
  if (isNested(field)) return notText;
  const text = field instanceof Bare ? field.asText : field instanceof Numeral ? field.text : String(field);
  if (text.length * 3 > rowBytesMax && Buffer.byteLength(text) > rowBytesMax) return tooLarge;
  return isWellFormed(text) ? text : notUnicode;
}

function readBytes(field: Field): Value | Problem {
  const text = trimmedText(field);
  // PostgreSQL writes bytes as \x and hexadecimal digits.
  const isHex = text !== null && text.length % 2 === 0 && /^\\x[\da-f]*$/i.test(text);
  const bytes = isHex ? Buffer.from(text.slice(2), 'hex') : Buffer.from(text ?? '', 'base64');
  if (bytes.length > rowBytesMax) return tooLarge;
  const base64 = bytes.toString('base64');
  return isHex || base64 === text ? base64 : notBase64;
}

/** A value as a json column stores it, or undefined if it cannot. Numbers are treated as in `parseExact`. */
function storable(value: unknown, depth: number, rounds: boolean): JsonValue | undefined {
  if (value instanceof Numeral)
    return rounds || fitsDouble(value.text) ? storable(value.value, depth, rounds) : value.text;
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number') return Number.isFinite(value) ? value + 0 : undefined;
  if (typeof value === 'string') return isWellFormed(value) ? value : undefined;
  if (typeof value !== 'object' || value === null) return value as boolean | null;
  if (depth >= nestingMax || Object.hasOwn(value, '__proto__')) return undefined;
  const entries = Object.entries(value).map(([key, member]) => [key, storable(member, depth + 1, rounds)] as const);
  if (entries.some(([key, member]) => member === undefined || !isWellFormed(key))) return undefined;
  return (Array.isArray(value) ? entries.map(([, member]) => member) : Object.fromEntries(entries)) as JsonValue;
}

function readJson(field: Field, { isCsv, isTypeGiven }: Reading): Value | Problem {
  let value: unknown = field;
  try {
    if (isCsv) value = parseExact(trimmedText(field) ?? '', isTypeGiven);
  } catch {
    return notJson;
  }
  const stored = storable(value, 0, isTypeGiven);
  if (stored === undefined) return unusableJson;
  return Buffer.byteLength(JSON.stringify(stored)) > rowBytesMax ? tooLarge : stored;
}

/** Reads a field that is not missing. */
export function readValue(field: Field, reading: Reading, flags: ValueFlags): Value | Problem {
  switch (reading.type) {
    case 'int':
      return readInt(field, reading.decimal);
    case 'float':
      return readFloat(field, reading.decimal);
    case 'bool':
      return readBool(field);
    case 'timestamp':
      return readTimestamp(scalarText(field), reading.dateOrder, flags);
    case 'decimal':
      return readDecimal(field, reading.decimal);
    case 'uuid':
      return readUuid(field);
    case 'text':
      return readText(field);
    case 'bytes':
      return readBytes(field);
    case 'json':
      return readJson(field, reading);
    default:
      return unreachable(reading.type);
  }
}
