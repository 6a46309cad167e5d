import { int64 } from './numbers.ts';
import { Problem } from './problem.ts';
import { fixedOffsetMs, type TimeZone } from './time-zone.ts';

export const dateOrders = ['dmy', 'mdy', 'ymd'] as const;
export const epochUnits = ['s', 'ms', 'us', 'ns', 'excel'] as const;
export type DateOrder = (typeof dateOrders)[number];

/** The flags that settle ambiguous times. */
export interface TimeFlags {
  readonly timezone?: TimeZone;
  readonly clockChange?: 'earlier' | 'later';
  readonly dateOrder?: DateOrder;
  readonly centuryStart?: number;
  readonly epochUnit?: (typeof epochUnits)[number];
  /**
   * True if the value is read without the rest of its column. A midnight without a zone then needs --timezone like any
   * other time, because nothing shows that the column holds only dates.
   */
  readonly isAlone?: boolean;
}

/** Microseconds since 1970. */
type Micros = number | bigint;

const notATime = new Problem('is not a date or time', 'Write it as in 2024-01-31 or 2024-01-31T10:00:00Z.');
const noSuchDay = new Problem('is not a valid date', 'Correct it, or check the order of day and month (--date-order).');
const noZone = new Problem(
  'has no time zone',
  'Pass --timezone, such as --timezone UTC or --timezone Europe/Berlin.',
  true,
);
const noCentury = new Problem(
  'has a two-digit year',
  'Pass --century-start, such as --century-start 1950 for the years 1950 to 2049.',
  true,
);
const noUnit = new Problem(
  'is a number, which could count seconds, milliseconds or spreadsheet days',
  'Pass --epoch-unit s, ms, us, ns or excel. For dates such as 20240131, pass --date-order ymd.',
  true,
);
export const twoDates = new Problem(
  'could have the day or the month first',
  'Pass --date-order dmy or --date-order mdy.',
  true,
);
const atClockChange = new Problem(
  'is repeated or skipped by a clock change in that time zone',
  'Pass --clock-change earlier or --clock-change later.',
  true,
);

const monthNames = 'january february march april may june july august september october november december'.split(' ');

const monthNamed = (name: string): number => monthNames.findIndex((full) => full.startsWith(name.toLowerCase())) + 1;

const yearFirst = /^(\d{4})([-/.])(\d\d?)\2(\d\d?)(?!\d)/;
const yearLast = /^(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)(?!\d)/;
const weekday = /^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? +/i;
const dayThenName = /^(\d\d?)(?:st|nd|rd|th|\.)?[- /]?([a-z]{3,9})\.?,?[- /]?(\d{4}|\d\d)(?!\d)/i;
const nameThenDay = /^([a-z]{3,9})\.?[- ](\d\d?)(?:st|nd|rd|th)?,?[- ](\d{4})(?!\d)/i;
const clock =
  /^(?:T|,?\s+|:)(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,9}))?)?\s*(?:([ap])\.?m\.?)?\s*(\S*)(?: \(.*\))?$/i;

interface DateParts {
  readonly year: string;
  readonly month: number;
  readonly day: number;
  /** The text after the date. */
  readonly rest: string;
}

function numericDate(text: string, order: DateOrder, flags: TimeFlags): DateParts | null {
  const iso = yearFirst.exec(text);
  const match = iso ?? yearLast.exec(text);
  if (match === null) return null;
  const [all, a = '', separator, b = '', c = ''] = match;
  const rest = text.slice(all.length);
  if (iso !== null || (order === 'ymd' && c.length === 2)) return { year: a, month: Number(b), day: Number(c), rest };
  // Do not read a short dotted value such as 1.2.10 as a date. It is more likely a version number.
  if (order === 'ymd' || (separator === '.' && c.length === 2 && all.length < 8)) return null;
  // No common locale writes the month first with dots.
  const isDayFirst = order === 'dmy' || (separator === '.' && flags.dateOrder === undefined);
  return { year: c, month: Number(isDayFirst ? b : a), day: Number(isDayFirst ? a : b), rest };
}

function namedDate(whole: string): DateParts | null {
  const text = whole.replace(weekday, '');
  const dayFirst = dayThenName.exec(text);
  const [all, a = '', b = '', year = ''] = dayFirst ?? nameThenDay.exec(text) ?? [];
  if (all === undefined) return null;
  const [day, month] = dayFirst === null ? [b, monthNamed(a)] : [a, monthNamed(b)];
  return month === 0 ? null : { year, month, day: Number(day), rest: text.slice(all.length) };
}

/**
 * The length of 400 years, after which the calendar repeats exactly. Dates are computed 400 years later and shifted
 * back, because `Date.UTC` takes the years 0 to 99 for 1900 to 1999.
 */
const eraMs = 146_097 * 86_400_000;

function midnightMs({ year: digits, month, day }: DateParts, { centuryStart }: TimeFlags): number | Problem {
  const start = centuryStart ?? 2000;
  const year = digits.length > 2 ? Number(digits) : start + ((Number(digits) - (start % 100) + 100) % 100);
  const ms = Date.UTC(year + 400, month - 1, day);
  if (month < 1 || month > 12 || day < 1 || (day > 28 && new Date(ms).getUTCDate() !== day)) return noSuchDay;
  return digits.length <= 2 && centuryStart === undefined ? noCentury : ms - eraMs;
}

function micros(ms: number, us: number): Micros | Problem {
  const value = ms * 1000 + us;
  return Math.abs(value) < 2 ** 52 ? value : (int64(BigInt(ms) * 1000n + BigInt(us)) ?? notATime);
}

function localInstantMs(wallMs: number, { timezone, clockChange }: TimeFlags): number | Problem {
  if (timezone === undefined) return noZone;
  const [earlier = wallMs, later] = timezone.instantsOf(wallMs);
  if (later === undefined || clockChange === 'earlier') return earlier;
  return clockChange === 'later' ? later : atClockChange;
}

function withClock(dayMs: number, rest: string, flags: TimeFlags): Micros | Problem {
  const match = clock.exec(rest);
  if (match === null) return notATime;
  const [, hours, minutes, seconds = '0', fraction = '', half, zone = ''] = match;
  if (Number(hours) > (half === undefined ? 23 : 12)) return notATime;
  const hour = half === undefined ? Number(hours) : (Number(hours) % 12) + (half.toLowerCase() === 'p' ? 12 : 0);
  const wallMs = dayMs + ((hour * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  // Read midnight without a zone as a plain date, which needs no --timezone. Databases export dates in that form.
  const isDate = zone === '' && wallMs === dayMs && Number(fraction) === 0;
  if (isDate && flags.timezone === undefined && flags.isAlone !== true) return micros(dayMs, 0);
  const offsetMs = zone === '' ? 0 : fixedOffsetMs(zone);
  if (offsetMs === null) return notATime;
  const ms = zone === '' ? localInstantMs(wallMs, flags) : wallMs - offsetMs;
  return ms instanceof Problem ? ms : micros(ms, Number(fraction.slice(0, 6).padEnd(6, '0')));
}

/**
 * Reads a written date or time. A date alone is midnight UTC, as in commands. `order` applies to dates like 1/2/2024.
 */
export function readDate(text: string, order: DateOrder, flags: TimeFlags): Micros | Problem {
  const date = numericDate(text, order, flags) ?? namedDate(text);
  if (date === null) return notATime;
  const dayMs = midnightMs(date, flags);
  if (dayMs instanceof Problem) return dayMs;
  return date.rest === '' ? micros(dayMs, 0) : withClock(dayMs, date.rest, flags);
}

/**
 * Reads a single date, without a column of others to show the order of day and month. If both orders give valid but
 * different dates, it returns a `Problem`.
 */
export function readUnambiguousDate(text: string, given: TimeFlags): Micros | Problem {
  const flags = { ...given, isAlone: true };
  const first = readDate(text, flags.dateOrder ?? 'dmy', flags);
  const second = readDate(text, flags.dateOrder ?? 'mdy', flags);
  if (first === noSuchDay) return second;
  return second === noSuchDay || first === second ? first : twoDates;
}

/** Whether a written time is midnight without a zone. */
export const isBareMidnight = (text: string): boolean =>
  /[\sT](00?:00(:00([.,]0+)?)?|12:00(:00)?\s*a\.?m\.?)$/i.test(text);

/**
 * Whether text that can be read as a date may be something else: a version such as `2024.1.5`, a part number such as
 * `4711-1-2`, or a date with a remark.
 */
export function mayBeOtherThanDate(text: string): boolean {
  if (/^\d{4}\.(\d\.\d\d?|\d\d\.\d)$/.test(text)) return true;
  if (/^[\d./-]+$/.test(text))
    return !/^\d{4}-\d\d-\d\d$/.test(text) && /(?<!\d)(?!1[5-9]|2[01]|9999|0001)\d{4}/.test(text);
  // Text in parentheses is a remark, unless it is the zone name that JavaScript's `Date` prints after an offset such as
  // `GMT+0100`.
  if (text.endsWith(')') && !/GMT[-+]\d{4} \(/.test(text)) return true;
  const day = weekday.exec(text)?.[0];
  return day !== undefined && !/^(mon|tues?|wed(nes)?|thu(rs?)?|fri|sat(ur)?|sun)(day)?\b/i.test(day);
}

/**
 * The spreadsheet day number of 1970-01-01. Spreadsheets count days from 1899-12-30, but disagree with each other
 * before day 61.
 */
const excelDaysTo1970 = 25_569;
const epochNumber = /^(-?\d{1,20})(?:[.,](\d{1,20}))?(us)?$/;
const unitExponents = { s: 6, ms: 3, us: 0, ns: -3 };

function readSerial(days: number, flags: TimeFlags): Micros | Problem {
  if (days < 61 || days > 2_958_465) return notATime;
  const wallMs = Math.round((days - excelDaysTo1970) * 86_400_000);
  const ms = Number.isInteger(days) ? wallMs : localInstantMs(wallMs, flags);
  return ms instanceof Problem ? ms : micros(ms, 0);
}

/** Reads any value of a timestamp column: a written date, or a number with a known unit. */
export function readTimestamp(text: string, order: DateOrder, flags: TimeFlags): Micros | Problem {
  const match = epochNumber.exec(text);
  if (match === null) return readDate(text, order, flags);
  const [, whole = '', fraction = '', suffix] = match;
  if (flags.dateOrder === 'ymd' && /^\d{8}$/.test(text)) {
    return readDate(text.replace(/(....)(..)(..)/, '$1-$2-$3'), order, flags);
  }
  // Assume microseconds for 15 to 17 digits, because every other unit gives a year after 5000 or before 1974.
  const isMicros = /^-?\d{15,17}$/.test(text) && flags.epochUnit === undefined;
  const unit = suffix !== undefined || isMicros ? 'us' : flags.epochUnit;
  if (unit === undefined) return noUnit;
  if (unit === 'excel') return readSerial(Number(`${whole}.${fraction}`), flags);
  const exponent = unitExponents[unit] - fraction.length;
  const [digits, scale] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(exponent))];
  return int64(exponent < 0 ? digits / scale : digits * scale) ?? notATime;
}

/** Whether `readTimestamp` drops digits of a value that it accepts. */
export function isRoundedTime(text: string, { epochUnit }: TimeFlags): boolean {
  const [, whole, fraction = '', suffix] = epochNumber.exec(text) ?? [];
  if (whole === undefined) return /:\d\d[.,]\d{6}0*[1-9]/.test(text);
  const unit = suffix === undefined ? (epochUnit ?? 'us') : 'us';
  if (unit !== 'excel') return /[1-9]/.test((whole + fraction).slice(Math.max(0, whole.length + unitExponents[unit])));
  // Ignore a difference within the precision of a spreadsheet's serial date. That number is itself rounded, to its last
  // digit or to what a float holds, which is about a microsecond.
  const ms = Number(`0.${fraction}`) * 86_400_000;
  return Math.abs(ms - Math.round(ms)) > Math.max(86_400_000 / 10 ** fraction.length, 0.01);
}

const year0Us = -62_167_219_200_000_000n;
const year10000Us = 253_402_300_800_000_000n;

/** Writes microseconds as ISO 8601 in UTC. Outside the years 0 to 9999 it writes the number, followed by `us`. */
export function timestampText(value: Micros | string): string {
  const us = BigInt(value);
  if (us < year0Us || us >= year10000Us) return `${us}us`;
  const fraction = ((us % 1_000_000n) + 1_000_000n) % 1_000_000n;
  const seconds = new Date(Number((us - fraction) / 1000n)).toISOString().slice(0, 19);
  return fraction === 0n ? `${seconds}Z` : `${seconds}.${String(fraction).padStart(6, '0').replace(/000$/, '')}Z`;
}
