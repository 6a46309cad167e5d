// Tests of clusters often wait for timeouts, which leaves the cores idle. More files at once would use that time, but a
// fixed number would starve the nodes whenever all are busy. So a further file starts only while a core is idle.
import { availableParallelism, cpus } from 'node:os';
import type { PoolRunnerInitializer, WorkerRequest } from 'vitest/node';
import { MeasuredWorker } from './measured-pool.ts';

const name = 'overlapping';

/** This many files run however busy the machine is. */
const runningMin = availableParallelism() > 1 ? 3 : 2;
export const runningMax = Math.min(8, 2 * availableParallelism() + 1);
/** Long enough for a file that has just started to show its load. */
const sampleMs = 1_000;
const idleCoresMin = 0.4;

const waiting: (() => void)[] = [];
let running = 0;
let sampler: NodeJS.Timeout | undefined;

const idleMs = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);

function startNext(): void {
  const start = waiting.shift();
  if (start === undefined) return;
  running += 1;
  start();
}

function admit(): void {
  while (running < runningMin && waiting.length > 0) startNext();
  if (waiting.length === 0 || sampler !== undefined) return;
  const before = { idleMs: idleMs(), ms: performance.now() };
  sampler = setTimeout(() => {
    sampler = undefined;
    if ((idleMs() - before.idleMs) / (performance.now() - before.ms) >= idleCoresMin) startNext();
    admit();
  }, sampleMs);
}

class OverlappingWorker extends MeasuredWorker {
  override readonly name = name;
  private isAdmitted = false;
  private readonly held: WorkerRequest[] = [];

  private readonly begin = (): void => {
    this.isAdmitted = true;
    for (const message of this.held.splice(0)) super.send(message);
  };

  override send(message: WorkerRequest): void {
    if (message.type !== 'run') return super.send(message);
    this.held.push(message);
    waiting.push(this.begin);
    admit();
  }

  protected override finish(): void {
    super.finish();
    if (waiting.includes(this.begin)) waiting.splice(waiting.indexOf(this.begin), 1);
    if (this.isAdmitted) running -= 1;
    this.isAdmitted = false;
    admit();
  }
}

export const overlappingPool: PoolRunnerInitializer = {
  name,
  createPoolWorker: (options) => new OverlappingWorker(options),
};
