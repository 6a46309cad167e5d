import { execFile } from 'node:child_process';

/** Nodes are configured by files only: a variable meant for one node would apply to all of them. */
export function nodeEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('KIMBERLITE_')));
}

/** Runs a command of the `kimberlite.js` at `bin`, and returns its stdout. Rejects with its output if it fails. */
export function runCli(bin: string, args: readonly string[], signal?: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [bin, ...args], { env: nodeEnvironment(), signal }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`\`kimberlite ${args[0]}\` failed: ${`${stderr}${stdout}`.trim() || error.message}`));
    });
  });
}
