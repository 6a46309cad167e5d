import { type ColumnType, columnRules, columnTypes, typeSet, type Value } from '@kimberlite/kernel';

// For each type of a definition, the types that the table's column may have without changing the meaning of a call. A set may
// include a type that rejects the call's value, because that error names the column too.

/** The sets for each use of a column. */
export interface Compatible {
  /** Its values are returned, and `read-values.ts` checks each. */
  readonly read: number;
  /** A value is stored in it or tested for equality. See {@link typesForValue}. */
  readonly value: number;
  /** It is sorted, grouped, searched or compared with a bound. */
  readonly order: number;
  readonly sum: number;
  readonly avg: number;
}

export const anyType = typeSet(...columnTypes);
const numbers = typeSet('int', 'float', 'decimal');
const text = typeSet('text');
const decimal = typeSet('decimal');
const uuid = typeSet('uuid');
const json = typeSet('json');
const timestamp = typeSet('timestamp');

/** A timestamp arrives as a number, so only its column tells it from an int. */
const sets = (value: number, order: number): Compatible => ({
  read: anyType & ~timestamp,
  value,
  order,
  sum: order,
  avg: order,
});

export const compatibleTypes: ReadonlyMap<string | undefined, Compatible> = new Map(
  Object.entries({
    int: sets(numbers | json, numbers),
    float: sets(numbers | json, numbers),
    decimal: { ...sets(numbers | text, numbers), sum: typeSet('int', 'decimal'), avg: decimal },
    text: sets(numbers | text | uuid | json, text | uuid),
    uuid: sets(text | uuid, text | uuid),
    bool: sets(typeSet('bool') | json, typeSet('bool')),
    bytes: sets(typeSet('bytes'), typeSet('bytes')),
    timestamp: { ...sets(timestamp, timestamp), read: timestamp },
    json: sets(typeSet('json', 'text', 'int', 'float', 'bool'), json),
  } satisfies Record<ColumnType, Compatible>),
);

const uuidLength = 36;
const nineCode = 0x39;

const isRespelledBy = (type: ColumnType, value: string): boolean =>
  (columnRules[type].toCell(value) ?? value) !== value;

/** Leaves out the types that would spell this value differently than the defined type, as `decimal` does with "007". */
export function typesForValue(defined: string | undefined, value: unknown): number {
  if (defined === 'decimal' || defined === 'uuid')
    return columnRules[defined].toCell(value as Value) === value ? anyType : anyType & ~text;
  if (defined !== 'text' || typeof value !== 'string') return anyType;
  if (value.length === uuidLength && isRespelledBy('uuid', value)) return anyType & ~uuid;
  return value.charCodeAt(0) <= nineCode && isRespelledBy('decimal', value) ? anyType & ~numbers : anyType;
}
