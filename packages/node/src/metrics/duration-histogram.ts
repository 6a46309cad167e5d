import type { Metric, MetricValueWithName } from 'prom-client';
import { bucketBoundsUs, type Durations } from '../platform/durations.ts';

export interface DurationSeries {
  readonly labels: Readonly<Record<string, string>>;
  readonly durations: Durations;
}

type Sample = MetricValueWithName<string>;

const secondUs = 1_000_000;

function samplesOf(name: string, { labels, durations }: DurationSeries): Sample[] {
  let count = 0;
  const buckets = [...durations.counts].map((inBucket, bucket): Sample => {
    const boundUs = bucketBoundsUs[bucket];
    count += inBucket;
    const le = boundUs === undefined ? '+Inf' : boundUs / secondUs;
    return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: durations.sumUs / secondUs },
    { metricName: `${name}_count`, labels, value: count },
  ];
}

/** Exports `Durations` in seconds. The library's own histogram would hash the labels of every observation. */
export function durationHistogram(name: string, help: string, series: () => readonly DurationSeries[]): Metric {
  const about = { name, help, type: 'histogram', aggregator: 'sum' };
  const get = async () => ({ values: series().flatMap((each) => samplesOf(name, each)), ...about });
  // A registry needs only these members, but its type accepts only the library's classes.
  return { get, reset: () => {}, ...about } as unknown as Metric;
}
