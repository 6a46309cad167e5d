import type { Context } from './context.ts';

/** Asks on a terminal. A script has no operator to ask, and goes on. */
export async function confirm({ terminal, stdin }: Context, question: string): Promise<boolean> {
  if (!terminal.interactive || process.stdin.isTTY !== true) return true;
  terminal.err(`${question} [y/N] `);
  const input = stdin()[Symbol.asyncIterator]();
  const typed = await input.next();
  await input.return?.();
  return typed.done !== true && /^y(es)?$/i.test(Buffer.from(typed.value).toString().trim());
}
