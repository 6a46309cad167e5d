import { expect, test } from 'vitest';
import { terminalReporter } from '../src/terminal-reporter.ts';
import { processTerminal } from '../src/terminal.ts';

test.each([
  [true, '\r\u001b[Kseed 1 failed\n'],
  [false, 'seed 1 failed\n'],
])('a note replaces the progress line and ends with a newline (interactive: %s)', (interactive, written) => {
  const err: string[] = [];
  const shown = terminalReporter({ ...processTerminal(), interactive, err: (text) => void err.push(text) });
  shown.note('seed 1 failed');
  expect(err.join('')).toBe(written);
});
