import { invalidOption } from '../driver/call-options.ts';
import { KimberliteError } from '../session/failure.ts';

// Converts between `Date`, which holds milliseconds, and timestamps, which hold microseconds.

/** The microseconds that did not fit into a Date. They let a row that was read be addressed by its key again. */
const remainders = new WeakMap<Date, { readonly timeMs: number; readonly restUs: number }>();

/** Rounds down to the millisecond, also before 1970. */
export function toDate(timeUs: number | bigint): Date {
  const signedUs = typeof timeUs === 'number' ? timeUs % 1000 : Number(timeUs % 1000n);
  const restUs = (signedUs + 1000) % 1000;
  const date = new Date(
    typeof timeUs === 'number' ? (timeUs - restUs) / 1000 : Number((timeUs - BigInt(restUs)) / 1000n),
  );
  if (restUs !== 0) remainders.set(date, { timeMs: date.getTime(), restUs });
  return date;
}

function restUsOf(date: Date): number {
  const known = remainders.get(date);
  return known?.timeMs === date.getTime() ? known.restUs : 0;
}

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
 * Returns ISO 8601 text, for a column of unknown type: an int or float column rejects text, but would accept
 * microseconds. The cluster reads only four-digit years, so other years become microseconds.
 */
export function toIsoTime(date: Date, field: string): string | number | bigint {
  const timeUs = toMicros(date, field);
  const text = date.toISOString();
  if (!/^\d/.test(text)) return timeUs;
  const restUs = restUsOf(date);
  return restUs === 0 ? text : `${text.slice(0, -1)}${String(restUs).padStart(3, '0')}Z`;
}
