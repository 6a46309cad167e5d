import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { runCli } from './program.ts';
import { line, processTerminal } from './terminal.ts';

export type { ExecRow, QueryDocument, StatusDocument } from '@kimberlite/tooling';
export type { BenchDocument } from './bench/measure.ts';

/** At its exit, Node.js restores the modes of its terminals, and aborts if one has closed. It skips a closed descriptor. */
function outliveTerminals(): void {
  const terminals = [0, 1, 2].filter(isatty);
  process.once('exit', () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}

/** Runs the CLI and sets `process.exitCode`. `argv` holds the arguments after the program name. */
export async function main(argv: readonly string[]): Promise<void> {
  outliveTerminals();
  const terminal = processTerminal();
  const code = await runCli(argv, {
    terminal,
    env: process.env,
    directory: process.cwd(),
    stdin: () => process.stdin,
  });
  // A stream tells of an error on a later turn.
  await new Promise((resolve) => setImmediate(resolve));
  const lost = terminal.lost();
  // The reader of a pipe may leave early (`| head`); that is no error of ours.
  if (lost === null || lost.code === 'EPIPE') return;
  line(terminal.err, `${terminal.colors.red('error:')} The output is incomplete: ${lost.message}`);
  if (code === 0) process.exitCode = 1;
}
