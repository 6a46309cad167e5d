import { type ChildProcess, spawn } from 'node:child_process';
import { cleanUp } from './cleanup.ts';
import { repository } from './files.ts';
import { until } from './wait.ts';

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface ProcessOptions {
  /** Default: the repository. */
  readonly cwd?: string;
  /** Added to this process's variables. `undefined` removes one. */
  readonly env?: NodeJS.ProcessEnv;
  readonly stdin?: string;
}

/**
 * Leaves out the developer's own settings, and NODE_PATH, through which a child would find modules that users lack.
 * `KIMBERLITE_NO_FAST_PATHS` stays, so that any test can run with it.
 */
const inherited = (): NodeJS.ProcessEnv =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(KIMBERLITE_(?!NO_FAST_PATHS$)|NODE_PATH$)/.test(name)),
  );

/** A child process and all of its output so far. */
export class TestProcess {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  out = '';
  err = '';

  constructor(command: string, args: readonly string[], { cwd = repository, env, stdin = '' }: ProcessOptions = {}) {
    // The child leads its own process group, for `signalGroup`.
    this.child = spawn(command, args, { cwd, env: { ...inherited(), ...env }, detached: true });
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.out += text;
    });
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.err += text;
    });
    // The child may exit without reading its input.
    this.child.stdin?.on('error', () => {}).end(stdin);
    this.ended = new Promise((resolve) => this.child.once('close', (code, signal) => resolve({ code, signal })));
  }

  get pid(): number {
    const { pid } = this.child;
    if (pid === undefined) throw new Error('the process was not started');
    return pid;
  }

  /** Signals every process of the group, as a terminal does on Ctrl-C. */
  signalGroup(signal: NodeJS.Signals): void {
    process.kill(-this.pid, signal);
  }

  /** Signals the process if it still runs, and waits for its end. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<Ended> {
    this.child.kill(signal);
    return this.ended;
  }

  /** Waits until standard output contains `text`. */
  async prints(text: string, timeoutMs = 60_000): Promise<void> {
    let hasEnded = false;
    void this.ended.then(() => {
      hasEnded = true;
    });
    try {
      await until(`"${text}" is printed`, () => this.out.includes(text) || hasEnded, timeoutMs);
      if (!this.out.includes(text)) throw new Error(`the process ended without printing "${text}"`);
    } catch (error) {
      throw new Error(`${String(error)}\nstdout: ${this.out}\nstderr: ${this.err}`);
    }
  }
}

/** Kills the process when the calling test ends. */
export function forTest(started: TestProcess): TestProcess {
  cleanUp(() => started.kill());
  return started;
}

/** Starts a process that is killed when the calling test ends. */
export const startProcess = (command: string, args: readonly string[], options?: ProcessOptions): TestProcess =>
  forTest(new TestProcess(command, args, options));

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
