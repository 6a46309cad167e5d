import { readFileSync } from 'node:fs';
import type { PoolRunnerInitializer, PoolTask, WorkerRequest } from 'vitest/node';
import { MeasuredWorker } from './measured-pool.ts';

const name = 'shared';

/** A test that measures the heap or counts timers would also see what earlier files have left. */
const needsNewProcess = /\b(memoryUsage|getHeapStatistics|useFakeTimers)\b/;

class SharedWorker extends MeasuredWorker {
  override readonly name = name;
  /** Whether `report-clean.ts` has found the process clean since its last file started. */
  private isClean = false;

  override async start(): Promise<void> {
    await super.start();
    this.on('message', (message) => {
      if (message?.isProcessClean === true) this.isClean = true;
    });
  }

  override send(message: WorkerRequest): void {
    if (message.type === 'run') this.isClean = false;
    super.send(message);
  }

  canReuse({ context }: PoolTask): boolean {
    return this.isClean && !context.files.some(({ filepath }) => needsNewProcess.test(readFileSync(filepath, 'utf8')));
  }
}

/** Runs one test file after another in a process, and replaces the process when a file does not leave it clean. */
export const sharedPool: PoolRunnerInitializer = { name, createPoolWorker: (options) => new SharedWorker(options) };
