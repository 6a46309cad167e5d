import { Readable } from 'node:stream';
import picocolors from 'picocolors';
import type { Context } from '../src/context.ts';
import { escapingTerminal } from '../src/escaping-terminal.ts';
import { runCli } from '../src/program.ts';

export interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs one command line in this process, with everything it writes collected. */
export async function run(
  argv: readonly string[],
  options: {
    stdin?: string | Uint8Array;
    env?: Record<string, string>;
    directory?: string;
    /** The reader of stdout closes the pipe after this many characters. */
    readerLeavesAfter?: number;
    /** Columns of the terminal. Without it, stdout is a pipe. */
    width?: number;
  } = {},
): Promise<Ran> {
  let out = '';
  let err = '';
  const context: Context = {
    terminal: escapingTerminal({
      out: (text) => {
        out += text;
      },
      err: (text) => {
        err += text;
      },
      lost: () => (out.length > (options.readerLeavesAfter ?? Infinity) ? new Error('write EPIPE') : null),
      interactive: false,
      width: options.width ?? Infinity,
      colors: picocolors.createColors(false),
    }),
    env: options.env ?? {},
    directory: options.directory ?? '/nonexistent',
    stdin: () => Readable.from([options.stdin ?? '']),
  };
  const before = process.exitCode;
  try {
    return { code: await runCli(argv, context), out, err };
  } finally {
    process.exitCode = before;
  }
}
