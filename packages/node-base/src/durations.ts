/** Upper bounds of the buckets in microseconds, from a fast local read to a request that outlasts a failover. */
export const bucketBoundsUs: readonly number[] = [
  100, 250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000,
  10_000_000,
];

/** Counts durations by bucket, without allocating. */
export class Durations {
  /** One count for each bound, and a last one for longer durations. They are not cumulative. */
  readonly counts = new Float64Array(bucketBoundsUs.length + 1);
  sumUs = 0;

  add(durationUs: number): void {
    let bucket = 0;
    while (durationUs > (bucketBoundsUs[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
    this.sumUs += durationUs;
  }
}
