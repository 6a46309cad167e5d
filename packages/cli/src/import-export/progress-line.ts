import { line, type Terminal } from '../terminal.ts';

/** A person sees every change; a log gets a line now and then. */
const drawEveryMs = 200;
const writeEveryMs = 30_000;

export interface ProgressLine {
  readonly update: (text: () => string) => void;
  /** A line that stays, above it. */
  readonly say: (text: string) => void;
  /** Takes the line away. */
  readonly end: () => void;
}

export function createProgressLine(terminal: Terminal): ProgressLine {
  const everyMs = terminal.interactive ? drawEveryMs : writeEveryMs;
  let lastMs = performance.now();
  const end = (): void => {
    if (terminal.interactive) terminal.err('\r\u001b[K');
  };
  return {
    update: (text) => {
      if (performance.now() - lastMs < everyMs) return;
      lastMs = performance.now();
      if (terminal.interactive) terminal.err(`\r\u001b[K${text()}`);
      else line(terminal.err, text());
    },
    say: (text) => {
      end();
      line(terminal.err, text);
    },
    end,
  };
}
