import { type DatePart, type LocalTime, offsetMinutesMax, type TimeGroup } from '@kimberlite/language';

// The proleptic Gregorian calendar in integer arithmetic. Days are counted in eras of 400 years that begin on 1 March,
// so that a leap day ends its year.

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

/** The number of earlier days in the month or year that contains `day`. `day` counts from 1970-01-01. */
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
  // Subtract the remainder, which is exact, before dividing. Dividing a large time could round up to the next minute.
  const restUs = timeUs % minuteUs;
  return (timeUs - restUs) / minuteUs - (restUs < 0 ? 1 : 0);
}

/** How often the zone's UTC offset has changed up to and including this UTC minute. */
function changesUpTo({ offsetChanges: changes }: LocalTime, minute: number): number {
  if (changes === undefined) return 0;
  let low = 0;
  for (let high = changes.length / 2; low < high;) {
    const middle = (low + high) >> 1;
    if ((changes[2 * middle] as number) <= minute) low = middle + 1;
    else high = middle;
  }
  return low;
}

const offsetAfter = (zone: LocalTime, changes: number): number =>
  (changes === 0 ? zone.utcOffsetMinutes : zone.offsetChanges?.[2 * changes - 1]) ?? 0;

/**
 * The first UTC minute at which the zone's clocks show the minute `local` or later. The search starts after the first
 * `changes` changes of the zone's offset.
 */
function whenReached(zone: LocalTime, local: number, changes: number): number {
  for (let i = changes; ; i++) {
    const from = i === 0 ? -Infinity : (zone.offsetChanges?.[2 * i - 2] as number);
    const minute = Math.max(from, local - offsetAfter(zone, i));
    if (minute < (zone.offsetChanges?.[2 * i] ?? Infinity)) return minute;
  }
}

export function datePart(timeUs: number | bigint, part: DatePart, zone: LocalTime): number {
  const utc = minuteOf(timeUs);
  const local = utc + offsetAfter(zone, changesUpTo(zone, utc));
  const day = Math.floor(local / dayMinutes);
  if (part === 'minute') return modulo(local, 60);
  if (part === 'hour') return Math.floor(modulo(local, dayMinutes) / 60);
  // 1970 began on a Thursday.
  if (part === 'weekday') return modulo(day + 3, 7) + 1;
  if (part === 'day') return daysInto(day, 'month') + 1;
  // Dividing by the mean length of a year or month and rounding gives the exact result, because each starts within a
  // few days of a multiple of that length.
  const yearDays = eraDays / 400;
  if (part === 'year') return 1970 + Math.round((day - daysInto(day, 'year')) / yearDays);
  return 1 + Math.round((12 * (daysInto(day, 'year') - daysInto(day, 'month'))) / yearDays);
}

/**
 * When the local hour, day, month or year around a time begins. An hour that the clocks repeat is a period of its own.
 * The first period begins at the earliest timestamp.
 */
export function periodStart(timeUs: number | bigint, unit: TimeGroup['unit'], zone: LocalTime): number | bigint {
  const utc = minuteOf(timeUs);
  const changes = changesUpTo(zone, utc);
  const local = utc + offsetAfter(zone, changes);
  const days = unit === 'hour' || unit === 'day' ? 0 : daysInto(Math.floor(local / dayMinutes), unit);
  const start = local - modulo(local, unit === 'hour' ? 60 : dayMinutes) - days * dayMinutes;
  const minute = whenReached(zone, start, unit === 'hour' ? changes : changesUpTo(zone, start - offsetMinutesMax));
  if (Number.isSafeInteger(minute * minuteUs)) return minute * minuteUs;
  const startUs = BigInt(minute) * 60_000_000n;
  return startUs < timeUsMin ? timeUsMin : startUs;
}
