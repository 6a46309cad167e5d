import { Cron } from 'croner';

/** Parsed schedules that are kept. Applications use a few, so the cache is simply emptied when it is full. */
const cachedMax = 256;
const cached = new Map<string, Cron>();

function parse(pattern: string, timezone: string): Cron {
  // The library would take a pattern with a colon for a single date.
  if (pattern.includes(':')) throw new TypeError('a schedule has five or six fields, such as "0 3 * * *"');
  return new Cron(pattern, { timezone });
}

/** The first due time after `afterUs`, in microseconds since 1970, or null if there is none. Throws for an invalid schedule. */
export function nextCronTime(pattern: string, afterUs: number, timeZone = 'UTC'): number | null {
  const key = `${timeZone} ${pattern}`;
  const cron = cached.get(key) ?? parse(pattern, timeZone);
  if (cached.size >= cachedMax) cached.clear();
  cached.set(key, cron);
  const afterMs = Math.floor(afterUs / 1000);
  // In the hour that repeats when clocks go back, the library can return the first occurrence of a time, which has passed.
  for (let fromMs = afterMs; fromMs <= afterMs + repeatedMsMax; fromMs += repeatedStepMs) {
    const nextMs = cron.nextRun(new Date(fromMs))?.getTime();
    if (nextMs === undefined) return null;
    if (nextMs > afterMs) return nextMs * 1000;
  }
  return null;
}

const repeatedStepMs = 60_000;
const repeatedMsMax = 3 * 60 * repeatedStepMs;
