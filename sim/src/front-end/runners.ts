import { createRequire } from 'node:module';
import { setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { type CampaignOptions, lostRun, type Runner, type RunReport } from '../index.ts';

/** Most of a run's objects are short-lived. A larger young generation makes a run cheaper. */
const resourceLimits = { maxYoungGenerationSizeMb: 192 };

/**
 * Simulated disks are arrays outside the heap, and V8 runs a full collection after every 64 MB of those. Counting them
 * as heap makes a run a seventh cheaper. That was measured on Node 24; a later V8 than Node 26's may lack the flag.
 */
function countArraysAsHeap(): void {
  if (process.versions.v8.startsWith('14.')) setFlagsFromString('--external-memory-accounted-in-global-limit');
}

/** The time limit of a run. It is a hundred times a normal run, so a run that reaches it is stuck. */
const runSecondsMax = 600;

export interface WorkerRunner extends Runner {
  readonly close: () => Promise<void>;
}

/** Executes runs in worker threads. A run fails if its thread dies or it does not end. */
export function createWorkerRunner(options: CampaignOptions, width: number): WorkerRunner {
  countArraysAsHeap();
  // Resolve the worker by package name. A relative path would break when this module is part of the CLI's bundle.
  const script = createRequire(import.meta.url).resolve('@kimberlite/sim/worker');
  const idle: Worker[] = [];
  const workers = new Set<Worker>();
  const start = (): Worker => {
    const worker = new Worker(script, { workerData: options, resourceLimits });
    workers.add(worker);
    return worker;
  };
  const run = (seed: number): Promise<RunReport> => {
    const worker = idle.pop() ?? start();
    const startedMs = performance.now();
    return new Promise((resolve) => {
      const lost = (message: string): void => {
        settle();
        workers.delete(worker);
        void worker.terminate();
        resolve(lostRun(seed, message, (performance.now() - startedMs) / 1000));
      };
      const failed = (error: Error): void => lost(`the worker thread failed: ${error.stack ?? error.message}`);
      const exited = (code: number): void => lost(`the worker thread exited with code ${code}`);
      const ended = (report: RunReport): void => {
        settle();
        idle.push(worker);
        resolve(report);
      };
      const timer = setTimeout(() => lost(`the run did not end within ${runSecondsMax} seconds`), runSecondsMax * 1000);
      const settle = (): void => {
        clearTimeout(timer);
        worker.off('message', ended).off('error', failed).off('exit', exited);
      };
      worker.on('message', ended).on('error', failed).on('exit', exited);
      worker.postMessage(seed);
    });
  };
  const close = async (): Promise<void> => {
    await Promise.all([...workers].map((worker) => worker.terminate()));
  };
  return { width, run, close };
}
