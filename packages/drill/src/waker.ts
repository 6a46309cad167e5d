import { type ChildProcess, spawn } from 'node:child_process';

/**
 * A shell script that waits for its stdin to close, as when the drill exits, and then resumes the pids on the last line
 * that it read. Each line lists all processes that are paused.
 */
const untilAlone = 'while read -r line; do pids=$line; done; [ -z "$pids" ] || kill -CONT $pids';

/**
 * Resumes stopped processes when this process exits, even by kill -9. A node exits by itself when its parent does,
 * but not while it is stopped, and nothing else would resume it.
 */
export class Waker {
  private readonly stopped = new Set<number>();
  private shell: ChildProcess | null = null;

  /** Call this before stopping the process. */
  add(pid: number): void {
    this.stopped.add(pid);
    this.shell ??= startShell();
    this.tell();
  }

  /** Call this once the process has resumed or exited. */
  delete(pid: number): void {
    if (this.stopped.delete(pid)) this.tell();
  }

  close(): void {
    this.shell?.stdin?.end();
  }

  private tell(): void {
    this.shell?.stdin?.write(`${[...this.stopped].join(' ')}\n`);
  }
}

function startShell(): ChildProcess {
  // Runs outside the terminal's process group: Ctrl-C is for the drill, which may take a while to stop.
  const shell = spawn('sh', ['-c', untilAlone], { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  // The drill can continue without the waker.
  shell.on('error', () => {});
  shell.stdin.on('error', () => {});
  shell.unref();
  return shell;
}
