import { type NodeSample, windowMs } from './timeline.ts';

/**
 * The time that one point of a chart covers. Nodes take a sample each second, but at different moments, so a shorter
 * span could miss a node.
 */
const pointMs = 2000;
/** The time that the charts span at least, on a cluster that has just started. */
const windowMsMin = 60_000;

/** One value for each time; null where no node reported one. */
export type Values = readonly (number | null)[];

export interface LoadSeries {
  readonly timesMs: readonly number[];
  readonly commandsPerSecond: Values;
  readonly readsPerSecond: Values;
  readonly writeMedianMs: Values;
  readonly writeP99Ms: Values;
  readonly readP99Ms: Values;
  readonly syncP99Ms: Values;
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const mean = (values: readonly number[]): number => sum(values) / values.length;
const highest = (values: readonly number[]): number => Math.max(...values);

/** The cluster's reads per second. Each node serves reads of its own, so their averages are added. */
function totalReads(samples: readonly NodeSample[]): number | null {
  const replicas = [...new Set(samples.map(({ replica }) => replica))];
  const rates = (replica: number): number[] =>
    samples.flatMap((sample) => (sample.replica === replica ? sample.readsPerSecond : []));
  return replicas.length === 0 ? null : sum(replicas.map((replica) => mean(rates(replica))));
}

/** Combines the nodes' samples into the cluster's rates, and the latencies of the slowest node. */
export function loadSeries(samples: readonly NodeSample[], nowMs: number): LoadSeries {
  // Leave out the current interval, whose samples are still arriving.
  const end = Math.floor(nowMs / pointMs);
  const oldestMs = Math.min(nowMs - windowMsMin, ...samples.map(({ timeMs }) => timeMs));
  const start = Math.floor(Math.max(oldestMs, nowMs - windowMs) / pointMs);
  const points = Array.from({ length: end - start }, (): NodeSample[] => []);
  for (const sample of samples) points[Math.floor(sample.timeMs / pointMs) - start]?.push(sample);
  const series = (pick: (sample: NodeSample) => number | null | undefined, combine = highest): Values =>
    points.map((point) => {
      const values = point.flatMap((sample) => pick(sample) ?? []);
      return values.length === 0 ? null : combine(values);
    });
  return {
    timesMs: points.map((_, index) => (start + index + 0.5) * pointMs),
    commandsPerSecond: series(({ commandsPerSecond }) => commandsPerSecond, mean),
    readsPerSecond: points.map(totalReads),
    writeMedianMs: series(({ write }) => write?.medianMs),
    writeP99Ms: series(({ write }) => write?.p99Ms),
    readP99Ms: series(({ read }) => read?.p99Ms),
    syncP99Ms: series(({ sync }) => sync?.p99Ms),
  };
}
