import { readFileSync } from 'node:fs';
import { Writable } from 'node:stream';
import { ForksPoolWorker, type PoolRunnerInitializer, type WorkerRequest } from 'vitest/node';

export interface FileRun {
  readonly wallSeconds: number;
  /** Includes the child processes that have ended. It is 0 where there is no `/proc`. */
  readonly cpuSeconds: number;
  /** What the process and its children wrote to stdout and stderr, bypassing `console`. */
  readonly output: string;
}

/** The files that have ended, by absolute path. */
export const fileRuns = new Map<string, FileRun>();

/** Whether the output of a file is printed only if it fails. */
export const isQuiet = process.env['TEST_PROGRESS'] === '1';

/** Of a file's output, this many of the last characters are kept. */
const outputMax = 100_000;

function cpuSecondsOf(pid: number): number {
  try {
    // Fields 14 to 17 of proc_pid_stat(5), in hundredths of a second. The second field may contain spaces.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/^.*\) /s, '')
      .split(' ');
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
  } catch {
    return 0;
  }
}

/** Vitest's own worker process, which also records each file in `fileRuns`. */
export class MeasuredWorker extends ForksPoolWorker {
  override readonly name: string = 'measured';
  private running: { readonly paths: readonly string[]; readonly startMs: number } | null = null;
  private cpuSecondsBefore = 0;
  private output = '';

  override async start(): Promise<void> {
    const write = (chunk: Buffer, _encoding: string, done: () => void): void => {
      this.output = (this.output + chunk).slice(-outputMax);
      done();
    };
    if (isQuiet) Object.assign(this, { stdout: new Writable({ write }), stderr: new Writable({ write }) });
    await super.start();
    this.on('message', (message) => message?.type === 'testfileFinished' && this.finish());
    this.on('exit', () => {
      // Vitest does not report a file as failed whose process has died.
      if (this.running !== null) process.stderr.write(`${this.running.paths} ended its process:\n${this.output}\n`);
      this.finish();
    });
  }

  override send(message: WorkerRequest): void {
    if (message.type === 'run')
      this.running = { paths: message.context.files.map(({ filepath }) => filepath), startMs: performance.now() };
    super.send(message);
  }

  protected finish(): void {
    if (this.running === null) return;
    const { paths, startMs } = this.running;
    const cpuSecondsNow = cpuSecondsOf(Reflect.get(this, '_fork')?.pid);
    // With a single worker, Vitest sends a project's files together.
    const wallSeconds = (performance.now() - startMs) / 1000 / paths.length;
    const cpuSeconds = Math.max(0, cpuSecondsNow - this.cpuSecondsBefore) / paths.length;
    for (const path of paths) fileRuns.set(path, { wallSeconds, cpuSeconds, output: this.output });
    this.running = null;
    this.cpuSecondsBefore = cpuSecondsNow;
    this.output = '';
  }
}

export const measuredPool: PoolRunnerInitializer = {
  name: 'measured',
  createPoolWorker: (options) => new MeasuredWorker(options),
};
