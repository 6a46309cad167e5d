import type { ColumnType, Value } from '@kimberlite/language';
import { columnRules, columnTypes, typeSet } from '@kimberlite/language/values';

// For each type of a definition, the types that the table's column may have without changing the meaning of a call. A
// set may include a type that rejects the call's value, because that error names the column too.

/**
 * For each way in which a call can use a column, the bit set of stored types that are compatible with its defined type.
 */
export interface Compatible {
  /** For a column whose values are returned. `read-values.ts` checks each value. */
  readonly read: number;
  /** For a column in which a value is stored, or that is tested for equality. See {@link typesForValue}. */
  readonly value: number;
  /** For a column that is sorted, grouped, searched or compared with a bound. */
  readonly order: number;
  readonly sum: number;
  readonly avg: number;
}

const asMicroseconds = typeSet('microseconds');
const allTypes = typeSet(...columnTypes);
/** The set of all types. Intersecting another set with it changes nothing. */
export const anyType = allTypes | asMicroseconds;
const numbers = typeSet('int', 'float', 'decimal');
const text = typeSet('text');
const decimal = typeSet('decimal');
const uuid = typeSet('uuid');
const json = typeSet('json');
const timestamp = typeSet('timestamp');

/**
 * The column types that are compatible with each use of a column. A read excludes timestamps, because they arrive as
 * numbers and could not be told from ints.
 */
const sets = (value: number, order: number): Compatible => ({
  read: allTypes & ~timestamp,
  value,
  order,
  sum: order,
  avg: order,
});

/** Lets a number stand for a timestamp, and the reverse, except in arithmetic. */
const orMicroseconds = ({ read, value, order, sum, avg }: Compatible): Compatible => ({
  read: read | asMicroseconds,
  value: value | asMicroseconds,
  order: order | asMicroseconds,
  sum,
  avg,
});

export const compatibleTypes: ReadonlyMap<string | undefined, Compatible> = new Map(
  Object.entries({
    int: orMicroseconds(sets(numbers | json, numbers)),
    float: orMicroseconds(sets(numbers | json, numbers)),
    decimal: { ...sets(numbers | text, numbers), sum: typeSet('int', 'decimal'), avg: decimal },
    text: sets(numbers | text | uuid | json, text | uuid),
    uuid: sets(text | uuid, text | uuid),
    bool: sets(typeSet('bool') | json, typeSet('bool')),
    bytes: sets(typeSet('bytes'), typeSet('bytes')),
    timestamp: orMicroseconds({ ...sets(timestamp, timestamp), read: timestamp }),
    json: { ...sets(typeSet('json', 'text', 'int', 'float', 'bool'), json), read: anyType & ~timestamp },
  } satisfies Record<ColumnType, Compatible>),
);

/**
 * Whether a column of the `stored` type is read as microseconds under a definition whose compatible types are
 * `defined`. That applies only while the table has never been altered.
 */
export const readsAsMicroseconds = (defined: Compatible | undefined, stored: ColumnType): boolean =>
  ((defined?.read ?? 0) & asMicroseconds) !== 0 && ['timestamp', 'int', 'float'].includes(stored);

const uuidLength = 36;
const nineCode = 0x39;

const isRespelledBy = (type: ColumnType, value: string): boolean =>
  (columnRules[type].toCell(value) ?? value) !== value;

/**
 * The set of column types that store this value with the same spelling as the `defined` type. For example, the text
 * "007" excludes `decimal`, which would store it as "7".
 */
export function typesForValue(defined: string | undefined, value: unknown): number {
  if (defined === 'decimal' || defined === 'uuid')
    return columnRules[defined].toCell(value as Value) === value ? anyType : anyType & ~text;
  if (defined !== 'text' || typeof value !== 'string') return anyType;
  if (value.length === uuidLength && isRespelledBy('uuid', value)) return anyType & ~uuid;
  return value.charCodeAt(0) <= nineCode && isRespelledBy('decimal', value) ? anyType & ~numbers : anyType;
}
