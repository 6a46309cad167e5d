import type { NodeCapacity } from '@kimberlite/wire';
import type { NodeParts } from '../node-parts.ts';
import { stateSize } from '../state-size.ts';

/** How long a report waits for the free space. A node with a hung disk must still appear on the dashboard. */
const diskWaitMs = 200;

/** Returns a function that reads the node's capacity. At most one of its questions to the disk is pending. */
export function capacityReader(parts: NodeParts): () => Promise<NodeCapacity> {
  const { directory, heap } = parts;
  let pending: Promise<number | null> | null = null;
  const askDisk = (): Promise<number | null> =>
    new Promise((resolve) => {
      setTimeout(resolve, diskWaitMs, null).unref();
      directory.disk.free((free) => {
        pending = null;
        // The disk reports an unknown size as the largest one.
        resolve(free.ok && free.value < Number.MAX_SAFE_INTEGER ? free.value : null);
      });
    });
  return async () => {
    const diskFreeBytes = await (pending ??= askDisk());
    return {
      state: stateSize(parts),
      heapLiveBytes: heap.liveBytes,
      heapLimitBytes: heap.limitBytes,
      residentBytes: process.memoryUsage.rss(),
      memoryLimitBytes: heap.memoryLimitBytes,
      diskFreeBytes,
    };
  };
}
