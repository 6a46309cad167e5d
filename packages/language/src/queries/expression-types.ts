import type { ColumnType } from '../values/value.ts';

/** The time zone in which a timestamp is read. It is UTC by default. */
export interface LocalTime {
  /** An IANA name such as `Europe/Berlin`. The SDK replaces it with the zone's offsets. Needs protocol version 4. */
  readonly timeZone?: string;
  /** Minutes by which the local time is ahead of UTC. @default 0 */
  readonly utcOffsetMinutes?: number;
  /**
   * The changes of the UTC offset, as a flat list `[minute, offset, minute, offset, …]` with minutes since 1970. The
   * SDK sets it from `timeZone`.
   */
  readonly offsetChanges?: readonly number[];
}

/** A field of a local time. Months and days count from 1, and weekdays from 1 for Monday to 7 for Sunday. */
export type DatePart = 'year' | 'month' | 'day' | 'weekday' | 'hour' | 'minute';

/** The operands of each operator. A null operand makes the result null, except in `coalesce`, `if`, `and` and `or`. */
export interface Operands<E> {
  /** The sum. It also adds microseconds to a timestamp. */
  readonly add: readonly [E, E, ...E[]];
  /** The difference. That of two timestamps is in microseconds. */
  readonly subtract: readonly [E, E];
  /** The product. */
  readonly multiply: readonly [E, E, ...E[]];
  /** A decimal if an operand is one, and otherwise a float. Null if the divisor is 0. */
  readonly divide: readonly [E, E];
  /** The whole part of a division. Null if the divisor is 0. */
  readonly quotient: readonly [E, E];
  /** What `quotient` leaves, with the sign of the dividend. */
  readonly remainder: readonly [E, E];
  /** Rounds to this many decimal places. A tie rounds away from zero. */
  readonly round: readonly [E, places: number];
  /** A number as text with exactly this many decimal places. */
  readonly toFixed: readonly [E, places: number];
  /** Joins text, numbers, bools and UUIDs into text. */
  readonly concat: readonly [E, ...E[]];
  /** The first operand that is not null. */
  readonly coalesce: readonly [E, E, ...E[]];
  /** Pairs of a condition and its result, and then the result if no condition is true. */
  readonly if: readonly [E, E, E, ...E[]];
  /** Equal. With the constant `null`, it tests for null. */
  readonly eq: readonly [E, E];
  /** Unequal. With the constant `null`, it tests for a value. */
  readonly ne: readonly [E, E];
  /** Less than. */
  readonly lt: readonly [E, E];
  /** Less than or equal. */
  readonly lte: readonly [E, E];
  /** Greater than. */
  readonly gt: readonly [E, E];
  /** Greater than or equal. */
  readonly gte: readonly [E, E];
  /** False if any operand is false. */
  readonly and: readonly [E, ...E[]];
  /** True if any operand is true. */
  readonly or: readonly [E, ...E[]];
  /** The opposite. */
  readonly not: E;
  /** Converts to this type. Null if the type cannot hold the value. */
  readonly cast: readonly [E, type: Exclude<ColumnType, 'json' | 'bytes'>];
  /** A field of a timestamp, in the time zone that is given beside it. */
  readonly datePart: readonly [E, part: DatePart];
}

/** A constant that needs no `{ value }` around it. */
export type Constant = number | bigint | boolean | null;

/** One operator with its operands, or a constant. */
export interface Operation<Name, Count, Time = never>
  extends Partial<Operands<Name | Constant | Time | Count | Operation<Name, Count, Time>>>,
    LocalTime {
  /** A constant. Text needs it, because a bare string names a column. */
  readonly value?: string | Constant | Time;
}

/** The number of a row's related rows. */
export interface RelatedCount<Name, Conditions> {
  /** A relation with many rows, or a path to one. */
  readonly count: Name;
  /** Counts only the rows that match. */
  readonly where?: Conditions;
}
