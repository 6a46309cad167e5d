import { inspect } from 'node:util';
import { containApplication } from '@kimberlite/node';
import type { Context } from './context.ts';
import { line } from './terminal.ts';

/** The wait before the process exits, which lets the command's output drain. */
const exitAfterMs = 500;

/**
 * Runs a command that loads an application's module only to check it. Timers and sockets that the module opens can
 * neither crash the command nor keep its process alive.
 */
export async function besideModule<T>({ terminal }: Context, command: () => Promise<T>): Promise<T> {
  containApplication({
    report: () => {},
    end: (error) => {
      line(terminal.err, inspect(error));
      process.exit(1);
    },
    warn: (message) => line(terminal.err, message),
  });
  const { exitCode } = process;
  try {
    return await command();
  } finally {
    process.exitCode = exitCode;
    setTimeout(() => process.exit(), exitAfterMs).unref();
  }
}
