// A local time is what a zone's clocks show, as the milliseconds since 1970 at which clocks in UTC show the same. All
// times here are whole seconds. No zone changes its clocks twice in two days, or by more than a day.

export const secondMs = 1_000;
export const dayMs = 86_400_000;

/** Converts between instants and the local times of an IANA time zone. */
export class TimeZone {
  /** Null for UTC. */
  private readonly format: Intl.DateTimeFormat | null;
  private last = { text: '', offsetMs: 0 };

  /** Throws a `RangeError` for an unknown zone. */
  constructor(timeZone: string) {
    // Ask for the seconds only. Without any field, the formatter would also print the date, which is slower.
    this.format =
      timeZone === 'UTC'
        ? null
        : new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset', second: 'numeric' });
  }

  offsetAt(atMs: number): number {
    const text = this.format?.format(atMs) ?? '';
    if (text !== this.last.text) this.last = { text, offsetMs: TimeZone.offsetIn(text) };
    return this.last.offsetMs;
  }

  private static offsetIn(text: string): number {
    const match = /GMT(.)(\d+):(\d+)(?::(\d+))?/.exec(text);
    if (match === null) return 0;
    const [, sign, hours, minutes, seconds = 0] = match;
    return ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * (sign === '+' ? secondMs : -secondMs);
  }

  /** The instant after `fromMs` and up to `toMs` at which the clocks change, or infinity. */
  changeBetween(fromMs: number, toMs: number): number {
    const offsetMs = this.offsetAt(fromMs);
    if (this.offsetAt(toMs) === offsetMs) return Infinity;
    let [lowMs, highMs] = [fromMs, toMs];
    while (highMs - lowMs > secondMs) {
      const middleMs = lowMs + Math.floor((highMs - lowMs) / 2 / secondMs) * secondMs;
      if (this.offsetAt(middleMs) === offsetMs) lowMs = middleMs;
      else highMs = middleMs;
    }
    return highMs;
  }

  /** The latest local time that the clocks have shown. It stands still while they repeat an hour. */
  reachedAt(atMs: number): number {
    const [earlierMs, offsetMs] = [this.offsetAt(atMs - dayMs), this.offsetAt(atMs)];
    if (earlierMs <= offsetMs) return atMs + offsetMs;
    return Math.max(atMs + offsetMs, this.changeBetween(atMs - dayMs, atMs) - secondMs + earlierMs);
  }

  /**
   * The period in which the clocks show local times again, if one starts within a day of `nearMs`. Its end is
   * exclusive.
   */
  repetitionNear(nearMs: number): { readonly fromMs: number; readonly toMs: number } | null {
    const backMs = this.offsetAt(nearMs - dayMs) - this.offsetAt(nearMs + dayMs);
    if (backMs <= 0) return null;
    const fromMs = this.changeBetween(nearMs - dayMs, nearMs + dayMs);
    return { fromMs, toMs: fromMs + backMs };
  }

  /** The first instant at which the clocks show this local time or a later one. */
  whenReached(localMs: number): number {
    const [earlierMs, laterMs] = [this.offsetAt(localMs - dayMs), this.offsetAt(localMs + dayMs)];
    const changeMs = earlierMs === laterMs ? Infinity : this.changeBetween(localMs - dayMs, localMs + dayMs);
    return localMs - earlierMs < changeMs ? localMs - earlierMs : Math.max(changeMs, localMs - laterMs);
  }
}
