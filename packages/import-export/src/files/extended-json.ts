import { timestampText } from '../values/timestamps.ts';
import { type Field, isNested, Numeral } from './field.ts';
import { isJsonNumber, isLongInteger } from './json-numbers.ts';

// MongoDB's Extended JSON, as mongoexport writes it, wraps the values that JSON has no type for: `{"$oid":"…"}`.

type Members = Readonly<Record<string, Field>>;

function numberOf(text: Field): Field {
  if (typeof text !== 'string') return undefined;
  if (/^(-?Infinity|NaN)$/.test(text)) return text;
  if (!isJsonNumber(text)) return undefined;
  if (isLongInteger(text)) return BigInt(text);
  return String(Number(text)) === text ? Number(text) : new Numeral(text);
}

/** A date is ISO 8601 text, or milliseconds since 1970. */
function dateOf(date: Field): Field {
  const value = isObject(date) && Object.keys(date).length === 1 ? numberOf(date['$numberLong']) : date;
  if (typeof value === 'string') return value;
  return typeof value === 'number' && Number.isSafeInteger(value) ? timestampText(BigInt(value) * 1000n) : undefined;
}

/** Plain bytes become base64, and a UUID its usual text. Other subtypes stay wrapped, because the subtype matters. */
function binaryOf(binary: Field): Field {
  if (!isObject(binary) || Object.keys(binary).length !== 2) return undefined;
  const { base64, subType } = binary;
  if (typeof base64 !== 'string') return undefined;
  if (subType === '00') return base64;
  if (subType !== '04' || !/^[A-Za-z\d+/]{22}==$/.test(base64)) return undefined;
  const hex = Buffer.from(base64, 'base64').toString('hex');
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

const textOf = (text: Field): Field => (typeof text === 'string' ? text : undefined);

/** Each reader returns undefined for content that does not belong in its wrapper. */
const readers = new Map<string, (content: Field) => Field>([
  ['$oid', textOf],
  ['$uuid', textOf],
  ['$date', dateOf],
  ['$binary', binaryOf],
  ['$numberInt', numberOf],
  ['$numberLong', numberOf],
  ['$numberDouble', numberOf],
  ['$numberDecimal', numberOf],
]);

const isObject = (field: Field): field is Members => field !== null && isNested(field) && !Array.isArray(field);

/** The value inside a wrapper. Any other field is returned as it is. */
export function unwrapped(field: Field): Field {
  if (!isObject(field)) return field;
  const [key = '', other] = Object.keys(field);
  return (other === undefined ? readers.get(key)?.(field[key]) : undefined) ?? field;
}
