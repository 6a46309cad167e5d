import { createInterface } from 'node:readline';
import type { Context } from './context.ts';

export const canAsk = ({ terminal }: Context): boolean => terminal.interactive && process.stdin.isTTY === true;

/** Asks a yes-or-no question on the terminal. Without a terminal, as in a script, it returns true. */
export async function confirm(context: Context, question: string): Promise<boolean> {
  if (!canAsk(context)) return true;
  context.terminal.err(`${question} [y/N] `);
  // Closing this only pauses stdin, so the command can read it again.
  const lines = createInterface({ input: process.stdin, terminal: false });
  const typed = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return typed.done !== true && /^y(es)?$/i.test(typed.value.trim());
}
