import type { Context } from './context.ts';

export const canAsk = ({ terminal }: Context): boolean => terminal.interactive && process.stdin.isTTY === true;

/** Asks on a terminal. A script has no operator to ask, and goes on. */
export async function confirm(context: Context, question: string): Promise<boolean> {
  const { terminal, stdin } = context;
  if (!canAsk(context)) return true;
  terminal.err(`${question} [y/N] `);
  const input = stdin()[Symbol.asyncIterator]();
  const typed = await input.next();
  await input.return?.();
  return typed.done !== true && /^y(es)?$/i.test(Buffer.from(typed.value).toString().trim());
}
