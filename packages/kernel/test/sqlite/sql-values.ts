import type { TestColumn } from './random-queries.ts';
import { literal } from './to-sql.ts';

// SQLite has no exact decimals, so it holds each as an integer number of millionths.

export type ValueType = TestColumn['type'];

const places = 6;
const scale = 10 ** places;

export function scaled(value: unknown): bigint {
  const [whole, fraction = ''] = String(value).split('.');
  return BigInt(whole + fraction.padEnd(places, '0'));
}

const magnitude = (value: bigint): bigint => (value < 0n ? -value : value);

/** The canonical form of a decimal: no exponent and no trailing zeros. */
export function unscaled(value: bigint, fractionDigits = places): string {
  const digits = String(magnitude(value)).padStart(fractionDigits + 1, '0');
  const text = `${digits.slice(0, -fractionDigits)}.${digits.slice(-fractionDigits)}`.replace(/\.?0*$/, '');
  return value < 0n ? `-${text}` : text;
}

/** Takes `SUM/COUNT`, and rounds it to 38 digits. A tie rounds away from zero. */
function exactMean(quotient: string): string {
  const [sum, count] = quotient.split('/').map(BigInt) as [bigint, bigint];
  const divisor = count * BigInt(scale);
  const whole = magnitude(sum) / divisor;
  const fractionDigits = 38 - (whole === 0n ? 0 : String(whole).length);
  const rounded = (2n * magnitude(sum) * 10n ** BigInt(fractionDigits) + divisor) / (2n * divisor);
  return unscaled(sum < 0n ? -rounded : rounded, fractionDigits);
}

export function typedLiteral(type: ValueType, value: unknown): string {
  if (value === null) return 'null';
  if (type === 'decimal') return `(${scaled(value)})`;
  return literal(type === 'uuid' ? String(value).toLowerCase() : value);
}

export function convertedSql(column: string, from: ValueType, to: ValueType): string {
  if (from === to) return column;
  if (to === 'decimal') return `cast(${column} * ${scale} as integer)`;
  if (from !== 'decimal') return `cast(${column} as ${to})`;
  const digits = `(abs(${column}) / ${scale}) || printf('.%0${places}d', abs(${column}) % ${scale})`;
  return `iif(${column} < 0, '-', '') || rtrim(rtrim(${digits}, '0'), '.')`;
}

/** A value from SQLite in the form that the kernel returns. */
export function fromSql(type: ValueType | 'exact mean', value: unknown): unknown {
  if (value === null) return null;
  if (type === 'exact mean') return exactMean(value as string);
  if (type === 'decimal') return unscaled(BigInt(value as number | bigint));
  if (type === 'json') return JSON.parse(value as string);
  return type === 'bool' ? value === 1 : value;
}
