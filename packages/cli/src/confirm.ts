import { closeSync, openSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { escapeControls } from '@kimberlite/base';
import type { Context } from './context.ts';

/** How long a program such as `tee` gets to show the output so far, which belongs above the question. */
const pipeLagMs = 250;

/** Whether a terminal can answer. That depends only on stdin, because the output may go through a pipe to a log. */
export const canAsk = (): boolean => process.stdin.isTTY === true;

/** Writes to the terminal itself, because a redirected stderr may never show the text. False if that fails. */
function writeToTerminal(text: string): boolean {
  try {
    const terminal = openSync('/dev/tty', 'r+');
    try {
      writeSync(terminal, escapeControls(text));
    } finally {
      closeSync(terminal);
    }
    return true;
  } catch {
    return false;
  }
}

/** Asks a yes-or-no question on the terminal. Without a terminal, as in a script, it returns true. */
export async function confirm({ terminal }: Context, question: string): Promise<boolean> {
  if (!canAsk()) return true;
  const prompt = `${question} [y/N] `;
  if (!terminal.interactive) await sleep(pipeLagMs);
  if (terminal.interactive || !writeToTerminal(prompt)) terminal.err(prompt);
  // Closing this only pauses stdin, so the command can read it again.
  const lines = createInterface({ input: process.stdin, terminal: false });
  const typed = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return typed.done !== true && /^y(es)?$/i.test(typed.value.trim());
}
