import { UsageFailure } from '@kimberlite/tooling';

const dayMs = 86_400_000;
/** Days whose offsets are cached: about 270 years. */
const cachedDaysMax = 100_000;

/** The offset in milliseconds of `Z`, `UTC`, `+01`, `-0500` or `GMT+05:30`; null for anything else. */
export function fixedOffsetMs(text: string): number | null {
  if (/^(z|utc|gmt)$/i.test(text)) return 0;
  const match = /^(?:utc|gmt)?([-+−])(\d\d?)(?::?([0-5]\d)(?::([0-5]\d))?)?$/i.exec(text);
  if (match === null || Number(match[2]) > 23) return null;
  const seconds = Number(match[2]) * 3600 + Number(match[3] ?? 0) * 60 + Number(match[4] ?? 0);
  return (match[1] === '+' ? 1000 : -1000) * seconds;
}

export interface TimeZone {
  readonly name: string;
  /**
   * The instants that a wall-clock time can mean, in ascending order. There are two if a clock change repeats or skips
   * that time. The argument and the results are in milliseconds since 1970.
   */
  readonly instantsOf: (wallMs: number) => readonly number[];
}

function formatIn(name: string): Intl.DateTimeFormat {
  // Accept only names such as Europe/London. Abbreviations are ambiguous: Intl takes BST for Bangladesh.
  if (name.includes('/')) {
    try {
      return new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' });
    } catch {
      // Reported below.
    }
  }
  throw new UsageFailure(
    `--timezone must be UTC, an offset such as +01:00 or a name such as Europe/Berlin, not "${name}".`,
  );
}

/** Parses --timezone. */
export function timeZoneNamed(name: string): TimeZone {
  const fixed = fixedOffsetMs(name);
  if (fixed !== null) return { name, instantsOf: (wallMs) => [wallMs - fixed] };
  const format = formatIn(name);
  const offsetAt = (ms: number): number => fixedOffsetMs(format.format(ms).split(' ').at(-1) ?? '') ?? 0;
  // Intl takes microseconds per call, so it is asked once per day of data, and per value only near a clock change.
  const cache = new Map<number, number>();
  const offsetOnDay = (day: number): number => {
    if (cache.size >= cachedDaysMax) cache.clear();
    const offset = cache.get(day) ?? offsetAt(day * dayMs);
    cache.set(day, offset);
    return offset;
  };
  const instantsOf = (wallMs: number): readonly number[] => {
    const day = Math.floor(wallMs / dayMs);
    const [before, after] = [offsetOnDay(day - 1), offsetOnDay(day + 2)];
    if (before === after) return [wallMs - before];
    const both = [wallMs - before, wallMs - after].sort((a, b) => a - b);
    const valid = both.filter((instant) => instant + offsetAt(instant) === wallMs);
    return valid.length === 0 ? both : valid;
  };
  return { name, instantsOf };
}
