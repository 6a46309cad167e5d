import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { CliResult } from '../../support/cli.ts';

export type Command = readonly [string, ...string[]];
export type Input = string | Uint8Array;

const timeoutMs = 300_000;

/** Runs a program to its end. */
export async function attempt([program, ...args]: Command, input: Input = ''): Promise<CliResult> {
  const child = spawn(program, args, { timeout: timeoutMs, killSignal: 'SIGKILL' });
  child.stdin.on('error', () => {}).end(input);
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
  return { code, out, err };
}

/** Returns a program's standard output, and throws unless it exits with 0. */
export async function run(command: Command, input?: Input): Promise<string> {
  const { code, out, err } = await attempt(command, input);
  if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}\n${out}${err}`);
  return out;
}
