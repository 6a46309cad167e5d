/// <reference lib="es2024.arraybuffer" />
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Heap } from '@kimberlite/host';
import { oldSpaceLimitBytes } from './heap-limit.ts';
import { memoryLimitBytes } from './memory-limit.ts';

/** V8 starts an incremental collection when memory outside the heap grows by more than 64 MiB. */
const triggerBytes = 65 * 1_048_576;
/** How long an incremental collection may take before a blocking one replaces it: a base, and more for each MiB in use. */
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
    const sinceMs = this.waiting?.sinceMs ?? 0;
    if (list.getEntries().some((entry) => isMajor(entry) && entry.startTime + entry.duration >= sinceMs))
      this.collected();
  });
  private waiting: {
    readonly sinceMs: number;
    readonly done: (liveBytes: number) => void;
    readonly timer: NodeJS.Timeout;
    /** Held until the collection ends. It is never written, so it takes no physical memory. */
    readonly trigger: ArrayBuffer;
  } | null = null;

  start(): void {
    this.observer.observe({ entryTypes: ['gc'] });
  }

  close(): void {
    this.observer.disconnect();
    clearTimeout(this.waiting?.timer);
    this.waiting = null;
  }

  usedBytes(): number {
    return getHeapStatistics().used_heap_size;
  }

  bufferBytes(): number {
    return process.memoryUsage().arrayBuffers;
  }

  /** Prefers an incremental collection: `gc()` blocks for seconds on a large heap, and backups would replace the primary. */
  collect(done: (liveBytes: number) => void): void {
    const timeoutMs = incrementalBaseMs + (incrementalMsPerMiB * this.usedBytes()) / 1_048_576;
    const timer = setTimeout(() => this.collectBlocking(), timeoutMs).unref();
    // V8 maps a resizable buffer itself. It is then missing from `bufferBytes`, and takes no free space from the allocator.
    const trigger = new ArrayBuffer(triggerBytes, { maxByteLength: triggerBytes });
    this.waiting = { sinceMs: performance.now(), done, timer, trigger };
  }

  private collectBlocking(): void {
    setFlagsFromString('--expose-gc');
    runInNewContext('gc()');
    this.collected();
  }

  private collected(): void {
    // The young generation holds what was allocated since the collection, which is mostly garbage.
    const old = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith('new_'));
    this.liveBytes = old.reduce((bytes, space) => bytes + space.space_used_size, 0);
    const { waiting } = this;
    this.waiting = null;
    clearTimeout(waiting?.timer);
    waiting?.done(this.liveBytes);
  }
}
