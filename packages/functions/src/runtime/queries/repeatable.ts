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

export class Repeatable {
  private readonly times = new Tape();
  private readonly randoms = new Tape();

  get memoryBytes(): number {
    return 16 * (this.times.length + this.randoms.length);
  }

  /**
   * Runs `work` with `Date` and `Math.random` replaced. Call it outside the sandbox, whose termination skips `finally`.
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
    try {
      return work();
    } finally {
      realDate.now = realNow;
      globalThis.Date = realDate;
      realDate.prototype.constructor = realDate;
      Math.random = realRandom;
    }
  }
}
