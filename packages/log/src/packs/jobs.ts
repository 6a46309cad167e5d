import { err, ok, type Result } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '../disk.ts';
import { superblockFile } from '../format/layout.ts';
import { diskFailure, type LogError } from '../log-error.ts';

/** A sequence of disk calls. Other work runs only where the job yields. */
export type Job<T = void> = Generator<(resume: (value: unknown) => void) => void, T, unknown>;

export class DiskFailure extends Error {
  readonly error: DiskError;

  constructor(error: DiskError) {
    super(error.message);
    this.error = error;
  }
}

export const isNoSpace = (thrown: unknown): boolean =>
  thrown instanceof DiskFailure && thrown.error.code === 'no-space';

export function* waitFor<T>(start: (done: (value: T) => void) => void): Job<T> {
  return (yield start) as T;
}

export const attempt = <T>(start: (done: Completion<T>) => void): Job<Result<T, DiskError>> => waitFor(start);

/** Throws `DiskFailure` if the call fails. */
export function* call<T = void>(start: (done: Completion<T>) => void): Job<T> {
  const result = yield* attempt(start);
  if (!result.ok) throw new DiskFailure(result.error);
  return result.value;
}

/** Yields to the event loop. The log has no timers, but any disk call completes in a later iteration. */
export function* pause(disk: Disk): Job {
  yield (resume) => disk.size(superblockFile, resume);
}

/** Removes a file that may be gone already. */
export function* removeFile(disk: Disk, file: string): Job {
  const removed = yield* attempt<void>((done) => disk.remove(file, done));
  if (!removed.ok && removed.error.code !== 'missing') throw new DiskFailure(removed.error);
}

/** Runs jobs concurrently. A `DiskFailure` that a job does not catch stops them all. */
export class Jobs {
  private readonly onFailure: (error: DiskError) => void;
  private running = 0;
  private state: 'open' | 'closing' | 'stopped' = 'open';
  private onClosed: (() => void) | null = null;

  constructor(onFailure: (error: DiskError) => void) {
    this.onFailure = onFailure;
  }

  /** Calls `abandoned` instead of `done` if `close` ends the job. */
  run<T>(job: Job<T>, done: (value: T) => void, abandoned: () => void = () => {}): void {
    // A call may complete synchronously. The loop then continues, because recursion could overflow the stack.
    const results: unknown[] = [];
    const resume = (value: unknown): void => {
      if (results.push(value) > 1) return;
      for (; results.length > 0 && this.state !== 'stopped'; results.shift()) {
        if (this.state === 'closing') return this.end(abandoned);
        const step = this.advance(job, results[0]);
        if (step === null) return;
        if (step.done === true) return this.end(() => done(step.value));
        step.value(resume);
      }
    };
    this.running += 1;
    resume(undefined);
  }

  /** After this, no callback runs. */
  stop(): void {
    this.state = 'stopped';
  }

  /** Ends each job when its pending call completes, which leaves the files as a killed process would. */
  close(done: () => void): void {
    if (this.state === 'stopped') return;
    this.state = 'closing';
    if (this.running === 0) done();
    else this.onClosed = done;
  }

  private advance<T>(job: Job<T>, value: unknown): ReturnType<Job<T>['next']> | null {
    try {
      return job.next(value);
    } catch (thrown) {
      if (!(thrown instanceof DiskFailure)) throw thrown;
      this.stop();
      this.onFailure(thrown.error);
      return null;
    }
  }

  private end(then: () => void): void {
    this.running -= 1;
    then();
    const { onClosed } = this;
    if (this.running > 0 || onClosed === null) return;
    this.onClosed = null;
    onClosed();
  }
}

/** Runs one job by itself. */
export function runJob<T>(job: Job<T>, done: (result: Result<T, LogError>) => void): void {
  new Jobs((error) => done(err(diskFailure(error)))).run(job, (value) => done(ok(value)));
}
