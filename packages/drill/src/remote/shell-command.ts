import { spawn } from 'node:child_process';
import { once } from 'node:events';

/** The default timeout of an operator's command. It is long enough to reboot a machine. */
const commandMsDefault = 600_000;

export interface ShellOptions {
  /** Names the command in errors. */
  readonly name: string;
  /** Added to this process's environment. */
  readonly variables: Readonly<Record<string, string>>;
  /** Kills the command and its children. */
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number;
}

/**
 * Runs an operator's command in the shell, and rejects unless it exits with 0. Its output goes to stderr, because
 * stdout is for the report. It has its own process group, so Ctrl-C cannot cut a repair short, and what it starts in
 * the background outlives the drill.
 */
export async function runShellCommand(command: string, options: ShellOptions): Promise<void> {
  const { name, variables, signal, timeoutMs = commandMsDefault } = options;
  signal?.throwIfAborted();
  const env = { ...process.env, ...variables };
  const child = spawn(command, { shell: true, detached: true, stdio: ['ignore', 2, 2], env });
  let isLate = false;
  const kill = (): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
    } catch {
      // The group has ended, or belongs to another user after sudo.
      child.kill('SIGKILL');
    }
  };
  const timer = setTimeout(() => {
    isLate = true;
    kill();
  }, timeoutMs);
  signal?.addEventListener('abort', kill);
  try {
    const [code, killedBy] = (await once(child, 'exit')) as [number | null, string | null];
    signal?.throwIfAborted();
    if (code === 0) return;
    const ending = code === null ? `was killed by ${killedBy}` : `exited with code ${code}`;
    throw new Error(`${name} ${isLate ? `did not end within ${timeoutMs / 1000} s` : ending}: ${command}`);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', kill);
  }
}
