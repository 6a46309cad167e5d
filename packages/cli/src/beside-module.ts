import { inspect } from 'node:util';
import { catchApplicationErrors } from '@kimberlite/node';
import type { Context } from './context.ts';
import { line } from './terminal.ts';

/** Lets the command's output drain. */
const exitAfterMs = 500;

/** Runs a command that loads a module of functions only to check it. The module's timers and sockets neither end nor prolong it. */
export async function besideModule<T>({ terminal }: Context, command: () => Promise<T>): Promise<T> {
  catchApplicationErrors(
    () => {},
    (error) => {
      line(terminal.err, inspect(error));
      process.exit(1);
    },
  );
  try {
    return await command();
  } finally {
    setTimeout(() => process.exit(), exitAfterMs).unref();
  }
}
