import type { NodeCapacity } from '@kimberlite/wire';
import type { Registry } from 'prom-client';
import type { NodeParts } from '../node-parts.ts';
import { stateSize } from '../state-size.ts';

/** How long a report waits for the free space. A node with a hung disk must still appear on the dashboard. */
const diskWaitMs = 200;

/** The latest success of a single backup or of a continuous archive. Null if none was reported. */
export async function lastSuccessMs(
  registry: Registry,
  kinds: readonly ('backup' | 'archive')[],
): Promise<number | null> {
  const read = (kind: string) => registry.getSingleMetric(`kimberlite_${kind}_last_success_timestamp_seconds`)?.get();
  const gauges = await Promise.all(kinds.map(read));
  const seconds = gauges.flatMap((gauge) => gauge?.values[0]?.value ?? []);
  return seconds.length === 0 ? null : Math.max(...seconds) * 1000;
}

/** Returns a function that reads the node's capacity. At most one of its disk queries is pending. */
export function capacityReader(parts: NodeParts): () => Promise<NodeCapacity> {
  const { directory, heap, host, metrics } = parts;
  let pending: Promise<number | null> | null = null;
  const readFreeBytes = (): Promise<number | null> =>
    new Promise((resolve) => {
      setTimeout(resolve, diskWaitMs, null).unref();
      directory.disk.free((free) => {
        pending = null;
        // The disk reports unknown free space as the largest safe integer.
        resolve(free.ok && free.value < Number.MAX_SAFE_INTEGER ? free.value : null);
      });
    });
  return async () => {
    const diskFreeBytes = await (pending ??= readFreeBytes());
    const { cachedBytes, cacheBytes } = host.segments.status();
    const { reads: misses, readUs } = host.segments;
    const cache = { usedBytes: cachedBytes, limitBytes: cacheBytes, misses, readUs };
    return {
      state: stateSize(parts),
      cache: parts.machineName === undefined ? cache : null,
      diskSpareBytes: host.spareSpace.bytes ?? null,
      heapLiveBytes: heap.liveBytes,
      heapLimitBytes: heap.limitBytes,
      residentBytes: process.memoryUsage.rss(),
      memoryLimitBytes: heap.memoryLimitBytes,
      diskFreeBytes,
      lastBackupMs: await lastSuccessMs(metrics.registry, ['backup', 'archive']),
    };
  };
}
