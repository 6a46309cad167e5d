import { getHeapStatistics } from 'node:v8';
import { YoungMap } from '@kimberlite/base/internal';

/**
 * A waiting run counts as idle after `count` checks, `everyMs` apart. Counting checks instead of elapsed time excludes
 * periods in which the process is blocked.
 */
const checks = { everyMs: 100, count: 8 } as const;
/**
 * A run does not count as idle if the process's memory has grown by more than this since the run began, because the run
 * may be assembling a large response.
 */
const growthBytesMax = 33_554_432;

/** The objects and buffers of this process, including garbage. */
export function usedBytes(): number {
  const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
  return heap + buffers;
}

/**
 * Finds the runs that wait for an event, such as long polls. The parent process cannot tell them from runs that are
 * slowly building a large response.
 */
export class IdleWatch {
  private readonly isWaiting: (run: number) => boolean;
  private readonly report: (run: number) => void;
  private readonly runs = new YoungMap<number, { readonly startBytes: number; checks: number }>();
  private timer: NodeJS.Timeout | undefined;
  private lastBytes = 0;

  /** `report` is called at most once for each run. */
  constructor(isWaiting: IdleWatch['isWaiting'], report: IdleWatch['report']) {
    this.isWaiting = isWaiting;
    this.report = report;
  }

  add(run: number): void {
    if (this.timer === undefined) {
      this.lastBytes = usedBytes();
      this.timer = setInterval(() => this.check(), checks.everyMs).unref();
    }
    this.runs.set(run, { startBytes: this.lastBytes, checks: 0 });
  }

  delete(run: number): void {
    this.runs.delete(run);
  }

  private check(): void {
    this.lastBytes = usedBytes();
    for (const [run, seen] of this.runs) {
      if (!this.isWaiting(run) || ++seen.checks < checks.count) continue;
      if (this.lastBytes - seen.startBytes > growthBytesMax) continue;
      this.runs.delete(run);
      this.report(run);
    }
    if (this.runs.size > 0) return;
    clearInterval(this.timer);
    this.timer = undefined;
  }
}
