/** How far back a series reaches: 480 points at the monitors' interval. */
const keptUs = 120_000_000;

interface Point {
  readonly atUs: number;
  readonly value: number;
}

/** The recent measurements of one quantity. Every span ends at the latest point. */
export class Series {
  private readonly points: Point[] = [];

  /** The time from the oldest point to the latest. */
  get spanUs(): number {
    return (this.points.at(-1)?.atUs ?? 0) - (this.points[0]?.atUs ?? 0);
  }

  get latest(): number {
    return this.points.at(-1)?.value ?? 0;
  }

  add(atUs: number, value: number): void {
    this.points.push({ atUs, value });
    while (this.spanUs > keptUs) this.points.shift();
  }

  /** The growth per second over the last `spanUs`, or over all points if they span less. */
  rate(spanUs: number): number {
    const points = this.last(spanUs);
    const [from, to] = [points[0], points.at(-1)];
    if (from === undefined || to === undefined || from.atUs === to.atUs) return 0;
    return (1_000_000 * (to.value - from.value)) / (to.atUs - from.atUs);
  }

  mean(spanUs: number): number {
    const points = this.last(spanUs);
    return points.reduce((sum, { value }) => sum + value, 0) / Math.max(1, points.length);
  }

  /**
   * The decline per second from the lowest value in the older half of the span to the lowest in the newer half. Unlike
   * `rate`, it is not misled by a peak that has yet to pass.
   */
  decline(spanUs: number): number {
    const points = this.last(spanUs);
    const halfUs = ((points.at(-1)?.atUs ?? 0) - (points[0]?.atUs ?? 0)) / 2;
    if (halfUs === 0) return 0;
    const middleUs = (points[0]?.atUs ?? 0) + halfUs;
    const lowest = (isIn: (point: Point) => boolean): number =>
      Math.min(...points.filter(isIn).map(({ value }) => value));
    return (1_000_000 * (lowest(({ atUs }) => atUs <= middleUs) - lowest(({ atUs }) => atUs > middleUs))) / halfUs;
  }

  /** The fewest of the latest points that cover `spanUs`, or else all. */
  private last(spanUs: number): readonly Point[] {
    const fromUs = (this.points.at(-1)?.atUs ?? 0) - spanUs;
    const first = this.points.findLastIndex(({ atUs }) => atUs <= fromUs);
    return this.points.slice(Math.max(0, first));
  }
}
