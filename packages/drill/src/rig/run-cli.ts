import { execFile } from 'node:child_process';

/**
 * The environment without Kimberlite's variables. Nodes are configured by files only, because a variable meant for one
 * node would apply to all of them. `KIMBERLITE_NO_FAST_PATHS` stays, because it is meant for every process.
 */
export function nodeEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^KIMBERLITE_(?!NO_FAST_PATHS$)/.test(name)),
  );
}

/**
 * Runs a command of the `kimberlite.js` at `bin`, and returns its stdout. Rejects with its output if it fails. `signal`
 * kills the command, which cannot clean up.
 */
export function runCli(bin: string, args: readonly string[], signal?: AbortSignal, cwd?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    // Kill the child directly, because the `signal` option of execFile always sends SIGTERM.
    const kill = (): void => void child.kill('SIGKILL');
    const child = execFile(
      process.execPath,
      [bin, ...args],
      { env: nodeEnvironment(), cwd },
      (error, stdout, stderr) => {
        signal?.removeEventListener('abort', kill);
        if (error === null) resolve(stdout);
        else reject(new Error(`\`kimberlite ${args[0]}\` failed: ${`${stderr}${stdout}`.trim() || error.message}`));
      },
    );
    signal?.addEventListener('abort', kill);
  });
}
