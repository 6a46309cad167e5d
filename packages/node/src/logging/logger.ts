import { epochOf, escapeControls, viewInEpoch } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { type DestinationStream, destination, type Logger as Pino, pino } from 'pino';
import type { LogLevel } from '../config/config.ts';

export interface LoggerOptions {
  readonly level: LogLevel;
  readonly replica: number;
  /** Where the replica stands, for every line; undefined before it has booted. */
  readonly standing: () => { readonly view: number; readonly op: number } | undefined;
  /** Default: stderr. */
  readonly to?: DestinationStream;
}

/** JSON lines with `replica`, `view` and `op` on each. */
export class NodeLogger implements Logger {
  /** Called for each line above debug level, even if the configured level drops it. */
  onLine: () => void = () => {};
  private readonly pino: Pino;

  constructor(options: LoggerOptions) {
    this.pino = createPino(options);
  }

  readonly write: Logger['write'] = (level, message, fields) => {
    this.pino[level](fields, message);
    if (level !== 'debug') this.onLine();
  };
}

export const createLogger = (options: LoggerOptions): Logger => new NodeLogger(options);

/** After a membership change, `view` is too long to read, so a line also gives its two parts. */
function withViewParts(fields: Record<string, unknown>): Record<string, unknown> {
  const { view, epoch } = fields;
  if (typeof view !== 'number' || epochOf(view) === 0) return fields;
  // A line that announces the next epoch is still written in a view of the previous one.
  if (epoch !== undefined && epoch !== epochOf(view)) return fields;
  return { epoch: epochOf(view), viewInEpoch: viewInEpoch(view), ...fields };
}

function createPino({ level, replica, standing, to }: LoggerOptions): Pino {
  const settings = {
    level,
    base: { replica },
    timestamp: (): string => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }), log: withViewParts },
    // JSON escapes only the C0 controls, and operators read logs in terminals.
    hooks: { streamWrite: (line: string): string => `${escapeControls(line.trimEnd())}\n` },
    // A line's own view and op win: they are of the moment it speaks about.
    mixin: () => {
      const now = standing();
      return now === undefined ? {} : { view: now.view, op: now.op };
    },
  };
  return pino(settings, to ?? openLogStream(2));
}

/** How often a tenth of a second is waited for a reader that is behind, until that has read everything. */
const waitsMax = 2;
/** What a reader that has stopped, or a full disk, may leave here; later lines are lost. */
const unreadBytesMax = 1_048_576;
const retryMs = 100;

/**
 * Written synchronously, so that the last words of a process are not lost. But whoever reads the log may be gone or stand
 * still, and the disk it goes to may be full: no reason to stop a replica.
 */
export function openLogStream(fd: number): DestinationStream {
  let waits = 0;
  const stream = destination({
    fd,
    sync: true,
    maxLength: unreadBytesMax,
    retryEAGAIN: () => {
      waits += 1;
      return waits <= waitsMax;
    },
  });
  stream.on('drain', () => {
    waits = 0;
  });
  let retry: NodeJS.Timeout | undefined;
  stream.on('error', () => {
    retry ??= setTimeout(() => {
      retry = undefined;
      stream.write('');
    }, retryMs).unref();
  });
  return stream;
}
