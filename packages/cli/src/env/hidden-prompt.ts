import type { ReadStream } from 'node:tty';
import { stripVTControlCharacters } from 'node:util';
import { fail } from '@kimberlite/tooling';

/**
 * Enter ends the value only if nothing follows within this time. The rest of a pasted key would otherwise reach the
 * shell.
 */
const pasteGapMs = 250;

const keys = { interrupt: '\x03', end: '\x04', eraseAll: '\x15', erase: ['\x7f', '\b'] };

/** Reads a value from a terminal without showing it. */
export async function promptHidden(
  input: ReadStream,
  write: (text: string) => void,
  question: string,
): Promise<string> {
  const typed: string[] = [];
  let timer: NodeJS.Timeout | undefined;
  input.setRawMode(true).setEncoding('utf8');
  write(question);
  try {
    await new Promise<void>((resolve, reject) => {
      const cancel = (): void => reject(fail('Declined', 'Nothing was changed.'));
      input.on('end', cancel).on('error', cancel);
      input.on('data', (text: string) => {
        clearTimeout(timer);
        // Strip control sequences, or an arrow key would become an invisible part of the value.
        for (const key of stripVTControlCharacters(text)) {
          if (key === keys.interrupt) return cancel();
          if (key === keys.end) return resolve();
          if (key === keys.eraseAll) typed.length = 0;
          else if (keys.erase.includes(key)) typed.pop();
          else typed.push(key);
        }
        if (/[\r\n]$/.test(text)) timer = setTimeout(resolve, pasteGapMs);
      });
    });
  } finally {
    input.setRawMode(false).pause();
    write('\n');
  }
  return typed.join('').replace(/\r\n?/g, '\n');
}
