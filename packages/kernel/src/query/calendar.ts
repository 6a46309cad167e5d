import type { TimeGroup } from './query-types.ts';

// The proleptic Gregorian calendar in integer arithmetic. Days are counted in eras of 400 years that begin on 1 March, so that a
// leap day ends its year.

const minuteUs = 60_000_000;
const dayMinutes = 1_440;
const eraDays = 146_097;
/** Days from 0000-03-01 to 1970-01-01. */
const epochDay = 719_468;
/** Days from 1 March to 1 January. */
const januaryDay = 306;
const timeUsMin = -(2n ** 63n);

const modulo = (value: number, by: number): number => value - Math.floor(value / by) * by;

const daysBeforeYear = (yearOfEra: number): number =>
  365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100);

/** The days of its month or year that precede a day, which is counted from 1970. */
function daysInto(day: number, unit: 'month' | 'year'): number {
  const dayOfEra = modulo(day + epochDay, eraDays);
  const leapDays = Math.floor(dayOfEra / 1_460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const year = Math.floor((dayOfEra - leapDays) / 365);
  const sinceMarch = dayOfEra - daysBeforeYear(year);
  if (unit === 'month') return sinceMarch - Math.floor((153 * Math.floor((5 * sinceMarch + 2) / 153) + 2) / 5);
  if (sinceMarch >= januaryDay) return sinceMarch - januaryDay;
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year === 0);
  return sinceMarch + (isLeap ? 60 : 59);
}

function minuteOf(timeUs: number | bigint): number {
  if (typeof timeUs === 'bigint') return Number(timeUs / 60_000_000n) - (timeUs % 60_000_000n < 0n ? 1 : 0);
  // The quotient of a large time can be rounded up to the next minute, but the remainder is exact.
  const restUs = timeUs % minuteUs;
  return (timeUs - restUs) / minuteUs - (restUs < 0 ? 1 : 0);
}

/** When the local hour, day, month or year around a time begins. The first period begins at the earliest timestamp. */
export function periodStart(timeUs: number | bigint, unit: TimeGroup['unit'], offsetMinutes: number): number | bigint {
  const local = minuteOf(timeUs) + offsetMinutes;
  const days = unit === 'hour' || unit === 'day' ? 0 : daysInto(Math.floor(local / dayMinutes), unit);
  const minute = local - modulo(local, unit === 'hour' ? 60 : dayMinutes) - days * dayMinutes - offsetMinutes;
  if (Number.isSafeInteger(minute * minuteUs)) return minute * minuteUs;
  const startUs = BigInt(minute) * 60_000_000n;
  return startUs < timeUsMin ? timeUsMin : startUs;
}
