import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import type { Output } from '@kimberlite/import-export/export';
import picocolors from 'picocolors';
import { escapingTerminal } from './escaping-terminal.ts';

/**
 * Where a command writes. Results go to stdout, everything else (progress, hints, logs) to stderr, so that
 * `--json` leaves exactly one document on stdout. Colours only on a terminal, and never with NO_COLOR.
 */
export interface Terminal {
  readonly out: (text: string) => void;
  /** Writes to stdout without escaping, for CSV. The caller must have escaped all controls but tabs and line ends. */
  readonly outVerbatim: (text: string) => void;
  readonly err: (text: string) => void;
  /** The error that ended writing to stdout, or null. EPIPE means that the reader closed the pipe, as `head` does. */
  readonly lost: () => NodeJS.ErrnoException | null;
  /** True if stderr is a terminal, so that a progress line can be redrawn. */
  readonly interactive: boolean;
  /** Columns of the terminal on stdout; Infinity when there is none, so that piped values are never cut. */
  readonly width: number;
  readonly colors: Colors;
}

export type Colors = ReturnType<typeof picocolors.createColors>;

export function processTerminal(): Terminal {
  const noColor = (process.env['NO_COLOR'] ?? '') !== '';
  let lost: NodeJS.ErrnoException | null = null;
  const lose = (error: NodeJS.ErrnoException): void => void (lost ??= error);
  // Remember the first write error here, because Node's stdout keeps no record of it and is never marked as destroyed.
  process.stdout.on('error', lose);
  process.stderr.on('error', () => undefined);
  // Terminals and pipes are sockets to Node. Avoid fstat: on a pipe, it has broken Node's module resolution.
  const isFile = !(process.stdout instanceof Socket);
  return escapingTerminal({
    out: isFile ? fileWriter(process.stdout.fd, lose) : (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    lost: () => lost,
    interactive: process.stderr.isTTY === true,
    width: process.stdout.columns || Infinity,
    colors: picocolors.createColors(process.stdout.isTTY === true && !noColor && process.env['TERM'] !== 'dumb'),
  });
}

/**
 * Writes directly to a file descriptor, because Node's stream reports success for a write that a full disk cut short.
 */
function fileWriter(fd: number, lose: (error: NodeJS.ErrnoException) => void): (text: string) => void {
  return (text) => {
    const bytes = Buffer.from(text);
    try {
      for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done);
    } catch (error) {
      lose(error as NodeJS.ErrnoException);
    }
  };
}

/** Waits until the stream's reader has caught up or closed it. */
export async function drained(stream: Writable): Promise<void> {
  const over = new AbortController();
  const { signal } = over;
  try {
    await Promise.race([once(stream, 'drain', { signal }), once(stream, 'close', { signal })]);
  } catch {
    // The reader closed the pipe.
  } finally {
    over.abort();
  }
}

/** Stdout as the destination of an export. */
export const stdoutOf = ({ outVerbatim, lost }: Terminal): Output => ({
  write: outVerbatim,
  drained: async () => {
    if (process.stdout.writableNeedDrain) await drained(process.stdout);
  },
  isClosed: () => lost() !== null,
});

export const line = (write: (text: string) => void, text = ''): void => write(`${text}\n`);
