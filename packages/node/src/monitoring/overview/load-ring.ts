import { bucketBoundsUs } from '@kimberlite/node-base/durations';
import type { LoadSample, Percentiles, StatusRow } from '@kimberlite/wire';
import type { Registry } from 'prom-client';

/** Samples kept: five minutes of one a second, which the dashboard's charts span. */
const samplesMax = 300;

/** For each histogram, the count of each bucket since the node started. */
export type BucketCounts = Readonly<Record<'write' | 'read' | 'sync', readonly number[]>>;

export async function readBucketCounts(registry: Registry): Promise<BucketCounts> {
  const read = async (name: string, kind?: string): Promise<readonly number[]> => {
    const { values = [] } = (await registry.getSingleMetric(`kimberlite_${name}`)?.get()) ?? {};
    const cumulative = values.filter(({ labels }) => 'le' in labels && labels['kind'] === kind);
    return cumulative.map(({ value }, bucket) => value - (cumulative[bucket - 1]?.value ?? 0));
  };
  return {
    write: await read('request_duration_seconds', 'write'),
    read: await read('request_duration_seconds', 'read'),
    sync: await read('disk_sync_duration_seconds'),
  };
}

const total = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0);

/** Interpolates within a bucket, as Prometheus does. A duration above the last bound counts as that bound. */
function quantileMs(counts: readonly number[], share: number): number {
  let rank = share * total(counts);
  let lowerUs = 0;
  for (const [bucket, upperUs] of bucketBoundsUs.entries()) {
    const count = counts[bucket] ?? 0;
    if (rank <= count) return Math.max(1, Math.round(lowerUs + ((upperUs - lowerUs) * rank) / count)) / 1000;
    rank -= count;
    lowerUs = upperUs;
  }
  return lowerUs / 1000;
}

const percentilesOf = (counts: readonly number[]): Percentiles | null =>
  total(counts) === 0 ? null : { medianMs: quantileMs(counts, 0.5), p99Ms: quantileMs(counts, 0.99) };

const isCurrent = ({ status, health }: StatusRow): boolean => status === 'normal' && health?.isCaughtUp === true;

export interface Reading {
  readonly row: StatusRow;
  readonly counts: BucketCounts;
  readonly monotonicMs: number;
}

/** Allows for the difference between this node's clock and the log's. */
const skewMs = 2_000;

/**
 * Whether the log position has jumped between two readings, so that their difference is not a count of commands. That
 * happens when a tenant arrives from another cluster, which sets the position to the current time in microseconds.
 */
function hasSkipped(before: Reading, now: Reading, timeMs: number): boolean {
  const elapsedMs = now.monotonicMs - before.monotonicMs;
  const isAtClock = Math.abs(now.row.position / 1000 - timeMs) < elapsedMs + skewMs;
  const advance = now.row.position - before.row.position;
  return advance > 1000 * (elapsedMs + skewMs) || isAtClock;
}

/** The node's recent rates and latencies, from the differences between readings. */
export class LoadRing {
  private readonly samples: LoadSample[] = [];
  private previous: Reading | null = null;

  add(now: Reading, timeMs: number): void {
    const before = this.previous;
    this.previous = now;
    if (before === null) return;
    const added = (name: keyof BucketCounts): readonly number[] =>
      now.counts[name].map((count, bucket) => count - (before.counts[name][bucket] ?? 0));
    const perSecond = (count: number): number => Math.round((1000 * count) / (now.monotonicMs - before.monotonicMs));
    const isRateKnown = isCurrent(before.row) && isCurrent(now.row) && !hasSkipped(before, now, timeMs);
    this.samples.push({
      sequence: (this.samples.at(-1)?.sequence ?? 0) + 1,
      timeMs,
      commandsPerSecond: isRateKnown ? perSecond(now.row.position - before.row.position) : null,
      readsPerSecond: perSecond(total(added('read'))),
      write: percentilesOf(added('write')),
      read: percentilesOf(added('read')),
      sync: percentilesOf(added('sync')),
    });
    if (this.samples.length > samplesMax) this.samples.shift();
  }

  /** Oldest first. */
  after(sequence: number): readonly LoadSample[] {
    return this.samples.filter((sample) => sample.sequence > sequence);
  }
}
