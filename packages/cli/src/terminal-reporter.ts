import type { Reporter } from '@kimberlite/tooling';
import { line, type Terminal } from './terminal.ts';

/** How often progress is redrawn on a terminal, and how often it is written as a new line to a file or pipe. */
const drawEveryMs = 200;
const writeEveryMs = 30_000;

/** Reports on stderr. On a terminal, progress is redrawn on the last line. */
export function terminalReporter(terminal: Terminal): Reporter {
  const everyMs = terminal.interactive ? drawEveryMs : writeEveryMs;
  let lastMs = performance.now();
  const endProgress = (): void => {
    if (terminal.interactive) terminal.err('\r\u001b[K');
  };
  return {
    progress: (text) => {
      if (performance.now() - lastMs < everyMs) return;
      lastMs = performance.now();
      if (terminal.interactive) terminal.err(`\r\u001b[K${text()}`);
      else line(terminal.err, text());
    },
    note: (text) => {
      endProgress();
      line(terminal.err, text);
    },
    endProgress,
  };
}
