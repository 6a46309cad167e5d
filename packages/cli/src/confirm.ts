import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { escapeControls } from '@kimberlite/base';
import type { Context } from './context.ts';

/** How long a program such as `tee` gets to show the output so far, which belongs above the question. */
const pipeLagMs = 250;

/** Whether the process is a background job, which a read of its terminal would stop. It is detected only on Linux. */
function isInBackground(): boolean {
  try {
    const stat = readFileSync('/proc/self/stat', 'utf8');
    // These fields follow the program's name: state, parent, process group, session, terminal, foreground group.
    const [, , group, , , foreground] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(foreground) > 0 && foreground !== group;
  } catch {
    return false;
  }
}

/**
 * Whether a terminal can answer, although the output may go through a pipe to a log. A background job counts as a script
 * only if stderr is redirected. Otherwise the operator sees the question, and the job waits for the answer.
 */
export const canAsk = ({ terminal }: Context): boolean =>
  process.stdin.isTTY === true && (terminal.interactive || !isInBackground());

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

/**
 * Asks a yes-or-no question on the terminal. Without a terminal, as in a script, it returns true. A script that was
 * started from a terminal may only redirect its output, so with stderr redirected, only a drastic action asks.
 */
export async function confirm(
  context: Context,
  question: string,
  { isDrastic }: { readonly isDrastic: boolean },
): Promise<boolean> {
  const { terminal } = context;
  if (!canAsk(context) || !(isDrastic || terminal.interactive)) return true;
  const prompt = `${question} [y/N] `;
  if (!terminal.interactive) await sleep(pipeLagMs);
  if (terminal.interactive || !writeToTerminal(prompt)) terminal.err(prompt);
  // Closing this only pauses stdin, so the command can read it again.
  const lines = createInterface({ input: process.stdin, terminal: false });
  const typed = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return typed.done !== true && /^y(es)?$/i.test(typed.value.trim());
}
