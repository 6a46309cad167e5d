import { Cron, CronPattern } from 'croner';
import { dayMs, secondMs, TimeZone } from '@kimberlite/client/internal';

// The cron library is used only to match local times. Daylight saving changes are handled here, because the library's
// rule for them varies with the pattern. A local time is due when the clocks first reach it, so a skipped time is due
// at the change and a repeated time once. A pattern for every hour sets a pace rather than a time of day, so it also
// runs while an hour repeats.

/** Parsed schedules that are kept. Applications use a few, so the cache is simply emptied when it is full. */
const cachedMax = 256;
/** Days whose missed due times are counted. Counting blocks the primary, and a wrong clock may jump by centuries. */
const countedDaysMax = 100;

const wholeSecondMs = (timeUs: number): number => Math.floor(timeUs / 1_000_000) * secondMs;
const countBelow = (field: readonly number[], end: number): number =>
  field.reduce((count, isSet, i) => (isSet && i < end ? count + 1 : count), 0);

class Schedule {
  private readonly cron: Cron;
  private readonly fields: Pick<CronPattern, 'hour' | 'minute' | 'second'>;
  private readonly zone: TimeZone;

  constructor(pattern: string, timeZone: string) {
    // Refuse a colon, because the library would take such a pattern for a single date.
    if (pattern.includes(':')) throw new TypeError('a schedule has five or six fields, such as "0 3 * * *"');
    const { hour, minute, second } = new CronPattern(pattern);
    this.fields = { hour, minute, second };
    this.cron = new Cron(pattern, { utcOffset: 0 });
    this.zone = new TimeZone(timeZone);
  }

  /** Infinity if the schedule has ended. */
  next(afterMs: number): number {
    const { zone } = this;
    const localMs = this.nextLocal(zone.reachedAt(afterMs));
    const firstMs = localMs === Infinity ? Infinity : zone.whenReached(localMs);
    const repeated = this.fields.hour.every(Boolean) ? zone.repetitionNear(afterMs) : null;
    if (repeated === null) return firstMs;
    const offsetMs = zone.offsetAt(repeated.fromMs);
    const againMs = this.nextLocal(Math.max(afterMs, repeated.fromMs - secondMs) + offsetMs) - offsetMs;
    return againMs < repeated.toMs ? Math.min(firstMs, againMs) : firstMs;
  }

  private nextLocal(afterLocalMs: number): number {
    return this.cron.nextRun(new Date(afterLocalMs))?.getTime() ?? Infinity;
  }

  /**
   * Counts the due times in a period. Each iteration takes one due time, and then counts all further ones up to
   * midnight or a clock change.
   */
  count(afterMs: number, untilMs: number): number {
    const { zone } = this;
    let count = 0;
    let dueMs = this.next(afterMs);
    for (let day = 0; day < countedDaysMax && dueMs <= untilMs; day++) {
      const localMs = dueMs + zone.offsetAt(dueMs);
      const midnightMs = dueMs + dayMs - (localMs % dayMs);
      const endMs = Math.min(untilMs, Math.min(midnightMs, zone.changeBetween(dueMs, midnightMs)) - secondMs);
      const secondDueMs = this.next(dueMs);
      const hasOthers = secondDueMs <= endMs;
      count += 1 + (hasOthers ? this.timesOfDayUpTo(localMs + endMs - dueMs) - this.timesOfDayUpTo(localMs) : 0);
      dueMs = hasOthers ? this.next(endMs) : secondDueMs;
    }
    return count;
  }

  private timesOfDayUpTo(localMs: number): number {
    const { hour, minute, second } = this.fields;
    const time = new Date(localMs);
    const [hours, minutes] = [time.getUTCHours(), time.getUTCMinutes()];
    const wholeMinutes =
      countBelow(hour, hours) * countBelow(minute, 60) + (hour[hours] ? countBelow(minute, minutes) : 0);
    const inLastMinute = hour[hours] && minute[minutes] ? countBelow(second, time.getUTCSeconds() + 1) : 0;
    return wholeMinutes * countBelow(second, 60) + inLastMinute;
  }
}

const cached = new Map<string, Schedule>();

function scheduleOf(pattern: string, timeZone: string): Schedule {
  const key = `${timeZone} ${pattern}`;
  const schedule = cached.get(key) ?? new Schedule(pattern, timeZone);
  if (cached.size >= cachedMax) cached.clear();
  cached.set(key, schedule);
  return schedule;
}

/**
 * The first due time after `afterUs`, in microseconds since 1970, or null if there is none. Throws for an invalid
 * schedule.
 */
export function nextCronTime(pattern: string, afterUs: number, timeZone = 'UTC'): number | null {
  const nextMs = scheduleOf(pattern, timeZone).next(wholeSecondMs(afterUs));
  return nextMs === Infinity ? null : nextMs * 1000;
}

/** The number of due times after `afterUs` and up to `untilUs`. Throws for an invalid schedule. */
export const countCronTimes = (pattern: string, afterUs: number, untilUs: number, timeZone = 'UTC'): number =>
  scheduleOf(pattern, timeZone).count(wholeSecondMs(afterUs), wholeSecondMs(untilUs));
