import { join } from 'node:path';
import type { run } from '../../packages/cli/test/harness.ts';
import { repository } from './files.ts';
import { forTest, type ProcessOptions, TestProcess } from './process.ts';

/** The built CLI. */
export const bin = join(repository, 'packages/cli/bin/kimberlite.js');

export interface CliOptions extends ProcessOptions {
  /** The `kimberlite.js` of another build. */
  readonly bin?: string;
  /** The command that runs the script. Default: this Node.js. */
  readonly launcher?: readonly [string, ...string[]];
}

export interface CliResult {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Starts a command. The caller ends it. */
export function spawnCli(args: readonly string[], options: CliOptions = {}): TestProcess {
  const [command, ...flags] = options.launcher ?? [process.execPath];
  return new TestProcess(command, [...flags, options.bin ?? bin, ...args], options);
}

/** Starts a command that is killed when the calling test ends. */
export const startCli = (args: readonly string[], options?: CliOptions): TestProcess =>
  forTest(spawnCli(args, options));

/** Runs a command to its end. After `timeoutMs` it is killed, and its code is null. */
export async function cli(
  args: readonly string[],
  { timeoutMs = 600_000, ...options }: CliOptions & { readonly timeoutMs?: number } = {},
): Promise<CliResult> {
  const command = spawnCli(args, options);
  const timer = setTimeout(() => command.kill(), timeoutMs);
  const { code } = await command.ended;
  clearTimeout(timer);
  return { code, out: command.out, err: command.err };
}

/** Runs a command in this process, which is far cheaper. A data directory that it creates has small log files. */
export const cliInProcess: typeof run = async (args, options) => {
  (await import('./small-log.ts')).useSmallLogFiles();
  return (await import('../../packages/cli/test/harness.ts')).run(args, options);
};
