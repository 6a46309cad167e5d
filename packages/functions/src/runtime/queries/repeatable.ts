// A handler cannot pause, so a query function that reaches a costly query is aborted, and runs again once that query's
// result is ready. To ask the same query again, it must see the same times and random numbers. So its later runs replay
// the values that the earlier ones drew.

/**
 * Records the values of one source, the clock or `Math.random`, in order. Repeats are run-length encoded, because a
 * busy loop reads the same time very often.
 */
class Tape {
  private readonly values: number[] = [];
  private readonly counts: number[] = [];
  private at = 0;
  private used = 0;

  get length(): number {
    return this.values.length;
  }

  /** Returns a source that repeats the tape from its start, and then extends it from `draw`. */
  play(draw: () => number): () => number {
    const { values, counts } = this;
    this.at = 0;
    this.used = 0;
    return () => {
      if (this.used === counts[this.at] && this.at + 1 < values.length) {
        this.at += 1;
        this.used = 0;
      }
      if (this.used === (counts[this.at] ?? 0)) this.extend(draw());
      this.used += 1;
      return values[this.at] as number;
    };
  }

  private extend(value: number): void {
    if (this.values[this.at] !== value) {
      this.at = this.values.push(value) - 1;
      this.used = 0;
    }
    this.counts[this.at] = this.used + 1;
  }
}

/** The part of `Temporal` that is used here. Node can be built without it. */
interface TemporalApi {
  readonly Now: Record<string, (zone?: unknown) => unknown>;
  readonly Instant: {
    fromEpochMilliseconds(ms: number): { toZonedDateTimeISO(zone: unknown): Record<string, () => unknown> };
  };
}

/** Makes `Temporal.Now` read `nowMs`. Returns a function that undoes this, or null without `Temporal`. */
function replaceTemporalNow(nowMs: () => number): (() => void) | null {
  const temporal: TemporalApi | undefined = Reflect.get(globalThis, 'Temporal');
  if (temporal === undefined) return null;
  const { Now, Instant } = temporal;
  const instant = () => Instant.fromEpochMilliseconds(nowMs());
  const zoned = (zone: unknown = (Now['timeZoneId'] ?? Now['timeZone'])?.()) => instant().toZonedDateTimeISO(zone);
  const replacements: TemporalApi['Now'] = {
    instant,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (zone) => zoned(zone)['toPlainDateTime']?.(),
    plainDateISO: (zone) => zoned(zone)['toPlainDate']?.(),
    plainTimeISO: (zone) => zoned(zone)['toPlainTime']?.(),
  };
  const originals = Object.keys(replacements).map((name) => [name, Now[name]] as const);
  // Use `Reflect.set`, which does not throw if a polyfill has frozen its `Now`.
  for (const [name, replacement] of Object.entries(replacements)) Reflect.set(Now, name, replacement);
  return () => {
    for (const [name, original] of originals) Reflect.set(Now, name, original);
  };
}

export class Repeatable {
  private readonly times = new Tape();
  private readonly randoms = new Tape();

  get memoryBytes(): number {
    return 16 * (this.times.length + this.randoms.length);
  }

  /**
   * Runs `work` with `Date`, `Temporal.Now` and `Math.random` replaced. Call it outside the sandbox, whose termination
   * skips `finally`.
   */
  run<T>(work: () => T): T {
    const { Date: realDate } = globalThis;
    const { now: realNow } = realDate;
    const { random: realRandom } = Math;
    const now = this.times.play(realNow);
    const replaced: DateConstructor = new Proxy(realDate, {
      construct: (target, given, as) =>
        Reflect.construct(target, given.length === 0 ? [now()] : given, as === replaced ? target : as),
    });
    realDate.now = now;
    globalThis.Date = replaced;
    realDate.prototype.constructor = replaced;
    Math.random = this.randoms.play(realRandom);
    const restoreTemporal = replaceTemporalNow(now);
    try {
      return work();
    } finally {
      restoreTemporal?.();
      realDate.now = realNow;
      globalThis.Date = realDate;
      realDate.prototype.constructor = realDate;
      Math.random = realRandom;
    }
  }
}
