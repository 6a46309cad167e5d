import { describe, expect, test } from 'vitest';
import { countCronTimes, nextCronTime } from '../src/runtime/cron/cron.ts';

const stepMs = 15 * 60_000;
const us = (time: string): number => Date.parse(time) * 1000;

const patterns: Record<string, (hour: number, minute: number, weekday: number) => boolean> = {
  '30 2 * * *': (h, m) => h === 2 && m === 30,
  '30 2,14 * * *': (h, m) => h % 12 === 2 && m === 30,
  '15,45 0-3 * * *': (h, m) => h <= 3 && m % 30 === 15,
  '0 0 */2 * * *': (h, m) => h % 2 === 0 && m === 0,
  '*/15 * * * *': () => true,
  '30 4,23 * * FRI,SAT': (h, m, d) => (h === 4 || h === 23) && m === 30 && d >= 5,
  '@hourly': (_, m) => m === 0,
  '45 * * * SUN': (_, m, d) => m === 45 && d === 0,
  '@daily': (h, m) => h === 0 && m === 0,
};

/** These also run while an hour repeats. */
const everyHour = ['*/15 * * * *', '@hourly', '45 * * * SUN'];

describe.each([
  ['Europe/Berlin', '2023-03-26', '2023-10-29'],
  ['America/St_Johns', '2023-03-12', '2023-11-05'],
  // Changes at midnight, just before it, by half an hour, by two hours, and by a day.
  ['America/Santiago', '2023-09-03', '2023-04-02'],
  ['America/Nuuk', '2024-03-31', '2024-10-27'],
  ['Australia/Lord_Howe', '2023-10-01', '2023-04-02'],
  ['Antarctica/Troll', '2023-03-26', '2023-10-29'],
  ['Pacific/Apia', '2011-12-30', '2012-04-01'],
])('in %s', (timeZone, ...days) => {
  const clock = new Intl.DateTimeFormat('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' });

  test.each(days)('each local time is due when the clocks first reach it, around %s', (day) => {
    const instants = Array.from({ length: 240 }, (_, i) => Date.parse(day) + (i - 96) * stepMs);
    const shown = instants.map((at) => Date.parse(`${clock.format(at)}Z`));
    const change = shown.findIndex((local, i) => local !== shown[0] + i * stepMs);
    expect(change).toBeGreaterThan(0);
    for (const [pattern, matches] of Object.entries(patterns)) {
      let reached = shown[0];
      const due = instants.filter((_, i) => {
        const passed: Date[] = [];
        while (reached < shown[i]) passed.push(new Date((reached += stepMs)));
        if (everyHour.includes(pattern) && i > 0) passed.push(new Date(shown[i]));
        return passed.some((time) => matches(time.getUTCHours(), time.getUTCMinutes(), time.getUTCDay()));
      });
      const starts = instants.filter((at, i) => at < due.at(-1) && (i % 16 === 0 || Math.abs(i - change) < 10));
      const next = starts.map((at) => nextCronTime(pattern, at * 1000, timeZone) / 1000);
      expect(next, pattern).toEqual(starts.map((at) => due.find((time) => time > at)));
      const spans = instants.flatMap((at, i) =>
        i % 50 && Math.abs(i - change) > 1
          ? []
          : [
              [instants[0], at],
              [at, instants.at(-1)],
            ],
      );
      const counts = spans.map(([from, to]) => countCronTimes(pattern, from * 1000, to * 1000, timeZone));
      expect(counts, pattern).toEqual(spans.map(([from, to]) => due.filter((at) => at > from && at <= to).length));
    }
  });
});

test('counts three months of seconds, and stops counting after a jump of the clock', () => {
  expect(countCronTimes('* * * * * *', us('2023-10-01'), us('2024-01-01'), 'Europe/Berlin')).toBe(92 * 86_400);
  expect(countCronTimes('@daily', us('2023-01-01'), us('2200-01-01'))).toBe(100);
});
