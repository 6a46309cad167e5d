import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';

// Converts between `Date`, which holds milliseconds, and timestamps, which hold microseconds.

/** Returns its argument from `new`, so that a subclass adds its private fields to that object. */
class Adopter {
  constructor(date: Date) {
    return date;
  }
}

/**
 * Attaches to a Date the microseconds that it cannot hold, so that a timestamp key that was read still finds its row.
 * It uses private fields, which are as invisible as an entry in a WeakMap, and cost the garbage collector far less.
 */
class Remainder extends Adopter {
  readonly #timeMs = (this as unknown as Date).getTime();
  #restUs = 0;

  static date(timeMs: number, restUs: number): Date {
    const date = new Date(timeMs);
    if (restUs !== 0) new Remainder(date).#restUs = restUs;
    return date;
  }

  static of(date: Date): number {
    return #timeMs in date && date.#timeMs === date.getTime() ? date.#restUs : 0;
  }
}

/** Rounds down to the millisecond, also before 1970. */
export function toDate(timeUs: number | bigint): Date {
  const signedUs = typeof timeUs === 'number' ? timeUs % 1000 : Number(timeUs % 1000n);
  const restUs = (signedUs + 1000) % 1000;
  const timeMs = typeof timeUs === 'number' ? (timeUs - restUs) / 1000 : Number((timeUs - BigInt(restUs)) / 1000n);
  return preciseDate(timeMs, restUs);
}

/** Returns a Date that remembers a microsecond, from 0 to 999, within its millisecond. */
export const preciseDate = Remainder.date;

/** The microsecond that the Date remembers, or 0 if it has been changed. */
export const restUsOf = Remainder.of;

/**
 * Returns microseconds since 1970.
 * @param field Names the value in the error for an invalid Date.
 * @param restUs The microsecond within the Date's millisecond; by default the one that it was read with.
 */
export function toMicros(date: Date, field: string, restUs = restUsOf(date)): number | bigint {
  const timeMs = date.getTime();
  if (Number.isNaN(timeMs)) {
    throw new KimberliteError(invalidOption(`${field}: is an invalid Date; check the value that it was made from`));
  }
  const timeUs = timeMs * 1000 + restUs;
  return Number.isSafeInteger(timeUs) ? timeUs : BigInt(timeMs) * 1000n + BigInt(restUs);
}

/**
 * Converts a Date for a column of unknown type. It returns ISO 8601 text, so that an int or float column rejects the
 * value instead of storing it as microseconds. The cluster parses only four-digit years, so a Date in any other year
 * does become microseconds.
 */
export function toIsoTime(date: Date, field: string): string | number | bigint {
  const timeUs = toMicros(date, field);
  const text = formatIsoTime(date);
  return /^\d/.test(text) ? text : timeUs;
}

/** Like `toISOString`, but with six decimals if the Date has microseconds. */
export function formatIsoTime(date: Date): string {
  const text = date.toISOString();
  const restUs = restUsOf(date);
  return restUs === 0 ? text : `${text.slice(0, -1)}${String(restUs).padStart(3, '0')}Z`;
}

const isoTime = /^((?:\d{4}|[+-]\d{6})-\d\d-(\d\d))(?:T\d\d:\d\d(?::\d\d(?:\.(\d+))?)?(?:Z|[+-]\d\d:\d\d))?$/;

/** Reads an ISO 8601 date, or a time with its zone, down to the microsecond. Undefined for any other text. */
export function parseIsoTime(text: string): Date | undefined {
  const [, date, day, fraction = ''] = isoTime.exec(text) ?? [];
  // Reject a day that the month lacks, because JavaScript would take 30 February for a day in March.
  if (date === undefined || new Date(date).getUTCDate() !== Number(day)) return undefined;
  return preciseDate(Date.parse(text), Number(fraction.slice(3, 6).padEnd(3, '0')));
}
