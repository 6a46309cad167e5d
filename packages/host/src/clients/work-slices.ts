/**
 * Spreads a burst of tasks over event-loop iterations, so that timers and sockets run in between. Bursts come from disk
 * reads, and from clients reconnecting after a failover. For example, with 100 tasks per slice, a burst of 1,000 takes
 * ten iterations.
 */
export class WorkSlices {
  private readonly defer: (callback: () => void) => void;
  private readonly tasksPerSlice: number;
  private waiting: (() => void)[] = [];

  /** `defer` schedules a callback after sockets have been read. */
  constructor(defer: (callback: () => void) => void, tasksPerSlice: number) {
    this.defer = defer;
    this.tasksPerSlice = tasksPerSlice;
  }

  /** Queues a task for a later iteration. Tasks run in order. */
  add(task: () => void): void {
    this.waiting.push(task);
    if (this.waiting.length === 1) this.defer(() => this.runSlice());
  }

  private runSlice(): void {
    const now = this.waiting.slice(0, this.tasksPerSlice);
    for (const task of now) task();
    this.waiting = this.waiting.slice(now.length);
    if (this.waiting.length > 0) this.defer(() => this.runSlice());
  }
}
