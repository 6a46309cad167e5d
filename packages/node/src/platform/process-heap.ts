import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import type { Heap } from '@kimberlite/host';
import { collectAtOnce } from '@kimberlite/node-base/collect';
import { oldSpaceLimitBytes } from '@kimberlite/node-base/heap-limit';
import { memoryLimitBytes } from '@kimberlite/node-base/memory-limit';
import { EarlyCollector, startCollection } from './early-collector.ts';

/**
 * How long an incremental collection may take before a blocking one replaces it: a base, and more for each MiB in use.
 */
const incrementalBaseMs = 500;
const incrementalMsPerMiB = 4;

function isMajor(entry: PerformanceEntry): boolean {
  const detail = 'detail' in entry ? entry.detail : null;
  if (typeof detail !== 'object' || detail === null) return false;
  return 'kind' in detail && detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** The V8 heap of this process. */
export class ProcessHeap implements Heap {
  readonly limitBytes = oldSpaceLimitBytes();
  readonly memoryLimitBytes = memoryLimitBytes();
  /** Bytes that survived the last major collection. */
  liveBytes = this.usedBytes();
  private readonly observer = new PerformanceObserver((list) => {
    const last = list.getEntries().findLast(isMajor);
    if (last === undefined) return;
    const { waiting } = this;
    this.early.collected();
    if (waiting?.followsAnother === true) {
      waiting.followsAnother = false;
      waiting.timer.refresh();
      startCollection();
    } else if (last.startTime + last.duration >= (waiting?.sinceMs ?? 0)) this.collected();
  });
  private readonly early = new EarlyCollector({
    read: () => {
      const statistics = getHeapStatistics();
      return { heapBytes: statistics.used_heap_size, bufferBytes: statistics.external_memory };
    },
    collect: startCollection,
  });
  private waiting: {
    readonly sinceMs: number;
    readonly done: (liveBytes: number) => void;
    readonly timer: NodeJS.Timeout;
    /**
     * Whether a collection was already running at the request. A second one is then needed, because the first may keep
     * what has become garbage since its start.
     */
    followsAnother: boolean;
  } | null = null;

  start(): void {
    this.observer.observe({ entryTypes: ['gc'] });
    this.early.start();
  }

  close(): void {
    this.observer.disconnect();
    this.early.close();
    clearTimeout(this.waiting?.timer);
    this.waiting = null;
  }

  usedBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  bufferBytes(): number {
    return process.memoryUsage().arrayBuffers;
  }

  /**
   * Prefers an incremental collection: `gc()` blocks for seconds on a large heap, and backups would replace the
   * primary.
   */
  collect(done: (liveBytes: number) => void): void {
    const timeoutMs = incrementalBaseMs + (incrementalMsPerMiB * this.usedBytes()) / 1_048_576;
    const timer = setTimeout(() => this.collectBlocking(), timeoutMs).unref();
    this.waiting = { sinceMs: performance.now(), done, timer, followsAnother: this.early.isCollecting };
    startCollection();
  }

  private collectBlocking(): void {
    collectAtOnce();
    this.collected();
  }

  private collected(): void {
    // Count only the old generation as live. The young one holds what was allocated since the collection, which is
    // mostly garbage.
    const old = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('new_'));
    this.liveBytes = old.reduce((bytes, space) => bytes + space.space_used_size, 0);
    const { waiting } = this;
    this.waiting = null;
    clearTimeout(waiting?.timer);
    waiting?.done(this.liveBytes);
  }
}
