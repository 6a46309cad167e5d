import { closeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { line, processTerminal } from './terminal.ts';

export type { ExecRow, QueryDocument, StatusDocument } from '@kimberlite/tooling';
export type { BenchDocument } from './bench/measure.ts';

/** Closes the descriptors of lost terminals at exit. Node.js would otherwise try to restore their modes, and abort. */
function outliveTerminals(): void {
  const terminals = [0, 1, 2].filter(isatty);
  process.once('exit', () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
}

/** Runs the CLI and sets `process.exitCode`. `argv` holds the arguments after the program name. */
export async function main(argv: readonly string[]): Promise<void> {
  outliveTerminals();
  if (argv[0] === 'start') await (await import('./precompile-replica.ts')).precompileReplica();
  const { runCli } = await import('./program.ts');
  const terminal = processTerminal();
  const code = await runCli(argv, {
    terminal,
    env: process.env,
    directory: process.cwd(),
    stdin: () => process.stdin,
  });
  // Wait one event-loop iteration, because stdout reports a failed write asynchronously.
  await new Promise((resolve) => setImmediate(resolve));
  const lost = terminal.lost();
  // The reader of a pipe may close it early, as `head` does. That is not an error.
  if (lost === null || lost.code === 'EPIPE') return;
  line(terminal.err, `${terminal.colors.red('error:')} The output is incomplete: ${lost.message}`);
  if (code === 0) process.exitCode = 1;
}
